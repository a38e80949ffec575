package screenshots

import (
	"bytes"
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"golang.org/x/image/font/gofont/gobold"
	"golang.org/x/image/font/gofont/gomono"
	"golang.org/x/image/font/gofont/goregular"

	"shoal/compat/internal/browser"
)

var update = flag.Bool("update", false, "renew the pictures in testdata, and docs/dashboard.png")

const (
	// block is the side of a square of pixels that a reference stores as one. That hides how text is smoothed.
	block = 6
	// Two blocks differ if a color channel differs by more than maxShade, of 255. maxChanged blocks may differ.
	maxShade, maxChanged = 32, 60
	// fullSize is the directory that gets the screenshots themselves.
	fullSize = "../../.run/screenshots/"
)

// shot describes one screenshot.
type shot struct {
	name          string
	servers       cluster
	path, ready   string // ready selects the element that appears last
	width, height int
	scheme        string
}

var shots = []shot{
	{"cluster-1", 1, "/", ".trusted #connections a", 1260, 1320, "light"},
	{"cluster-3", 3, "/", ".trusted #connections a", 1260, 1380, "light"},
	{"cluster-9", 9, "/", ".trusted #connections a", 1260, 1680, "dark"},
	{"cluster-phone", 3, "/", ".trusted #connections a", 390, 1800, "light"},
	{"streams-1", 1, "/streams.html", "#consumers a", 1260, 720, "light"},
	{"streams-3", 3, "/streams.html", "#consumers a", 1260, 900, "light"},
	{"streams-9", 9, "/streams.html", "#consumers a", 1260, 1080, "dark"},
	{"server", 3, "/#server/shoal-2", "dialog dd", 660, 420, "light"},
	{"connection", 3, "/#connection/shoal-1/17", "#earlier a", 390, 780, "dark"},
	{"subject", 3, "/#subject/$G/orders.*", "#messages li", 660, 300, "dark"},
	{"stream", 3, "/streams.html#stream/$G/ORDERS", "dialog:has(td) #messages li", 660, 600, "light"},
	{"login", 1, "/#login", "#login-form", 390, 420, "light"},
}

// prelude stops the clock of a page and fixes its fonts and the size of its controls.
func prelude() string {
	script := `window.setInterval = performance.now = () => 0;
		document.adoptedStyleSheets = [new CSSStyleSheet()];
		document.adoptedStyleSheets[0].replaceSync(":root { --font: Text; --mono: Code } * { text-rendering: geometricPrecision; caret-color: transparent; scrollbar-width: none }" +
			"main :is(select, input:not([type=radio])) { width: 180px; height: 30px }");`
	for _, f := range []struct {
		family, weight string
		data           []byte
	}{{"Text", "400", goregular.TTF}, {"Text", "600 700", gobold.TTF}, {"Code", "400", gomono.TTF}} {
		script += fmt.Sprintf(`{
			const text = atob(%q), data = new Uint8Array(text.length).map((_, i) => text.charCodeAt(i));
			document.fonts.add(new FontFace(%q, data, { weight: %q }));
		}`, base64.StdEncoding.EncodeToString(f.data), f.family, f.weight)
	}
	return script
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// camera is a browser tab.
type camera struct {
	t    *testing.T
	ctx  context.Context
	page *browser.Page
}

func newCamera(t *testing.T) *camera {
	if _, err := browser.Find(); err != nil && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	b, err := browser.Start()
	must(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), 8*time.Minute)
	t.Cleanup(func() { cancel(); must(t, b.Close()) })
	page, err := b.Open(ctx, "about:blank")
	must(t, err)
	c := &camera{t, ctx, page}
	c.call("Page.addScriptToEvaluateOnNewDocument", object{"source": prelude()})
	c.call("Emulation.setTimezoneOverride", object{"timezoneId": "UTC"})
	c.call("Emulation.setLocaleOverride", object{"locale": "en-GB"})
	return c
}

func (c *camera) call(method string, params object) {
	must(c.t, c.page.Call(c.ctx, method, params, nil))
}

// open shows the page of a shot.
func (c *camera) open(s shot) {
	server := httptest.NewServer(s.servers.handler(s.name != "login"))
	c.t.Cleanup(func() { server.Config.Close() })
	c.call("Emulation.setDeviceMetricsOverride", object{"width": s.width, "height": s.height, "deviceScaleFactor": 1, "mobile": false})
	c.call("Emulation.setEmulatedMedia", object{"features": []object{{"name": "prefers-color-scheme", "value": s.scheme}}})
	must(c.t, c.page.Navigate(c.ctx, server.URL+s.path))
	err := c.page.Evaluate(c.ctx, fmt.Sprintf(`(async () => {
		for (let tries = 0; !document.querySelector(%q); await new Promise(done => setTimeout(done, 20))) {
			if (++tries > 3000) throw new Error("the page is incomplete");
		}
		await document.fonts.ready;
		document.activeElement.blur();
	})()`, s.ready), nil)
	if problems := c.page.Problems(); err != nil || len(problems) > 0 {
		c.t.Fatalf("%s: %v %q", s.name, err, problems)
	}
}

// take saves a screenshot in a file, and returns it reduced to blocks.
func (c *camera) take(file string) image.Image {
	var got struct{ Data []byte }
	must(c.t, c.page.Call(c.ctx, "Page.captureScreenshot", object{"optimizeForSpeed": !*update}, &got))
	must(c.t, os.WriteFile(file, got.Data, 0o644))
	full := readPNG(c.t, file).(image.RGBA64Image)
	small := image.NewRGBA(image.Rectangle{Max: full.Bounds().Max.Div(block)})
	for y := range small.Rect.Dy() {
		for x := range small.Rect.Dx() {
			var r, g, b int
			for i := range block * block {
				p := full.RGBA64At(x*block+i%block, y*block+i/block)
				r, g, b = r+int(p.R), g+int(p.G), b+int(p.B)
			}
			mean := func(sum int) uint8 { return uint8(sum/(block*block)>>8) | 7 } // fewer shades make smaller files
			small.SetRGBA(x, y, color.RGBA{mean(r), mean(g), mean(b), 255})
		}
	}
	return small
}

func readPNG(t *testing.T, file string) image.Image {
	data, err := os.ReadFile(file)
	must(t, err)
	m, err := png.Decode(bytes.NewReader(data))
	must(t, err)
	return m
}

// unmatched counts the blocks of a whose color is outside the range of the nine blocks around the same place in b. So a
// browser may move things by a few pixels.
func unmatched(a, b image.Image) (count int) {
	channels := func(c color.Color) [3]int {
		r, g, b, _ := c.RGBA()
		return [3]int{int(r >> 8), int(g >> 8), int(b >> 8)}
	}
	for y := 1; y < a.Bounds().Dy()-1; y++ {
		for x := 1; x < a.Bounds().Dx()-1; x++ {
			own := channels(a.At(x, y))
			var reached int // two bits for each channel: a neighbor is dark enough, and one is bright enough
			for i := 0; i < 9 && reached != 0b111111; i++ {
				for k, other := range channels(b.At(x-1+i%3, y-1+i/3)) {
					if other <= own[k]+maxShade {
						reached |= 1 << k
					}
					if other >= own[k]-maxShade {
						reached |= 8 << k
					}
				}
			}
			if reached != 0b111111 {
				count++
			}
		}
	}
	return count
}

// changed counts the blocks in which a picture differs from its reference.
func changed(t *testing.T, got image.Image, name string) int {
	want := readPNG(t, "testdata/"+name+".png")
	return unmatched(got, want) + unmatched(want, got)
}

func TestScreenshots(t *testing.T) {
	c := newCamera(t)
	must(t, os.MkdirAll(fullSize, 0o755))
	for _, s := range shots {
		c.open(s)
		got := c.take(fullSize + s.name + ".png")
		if *update {
			var file bytes.Buffer
			must(t, png.Encode(&file, got))
			must(t, os.WriteFile("testdata/"+s.name+".png", file.Bytes(), 0o644))
		}
		if n := changed(t, got, s.name); n > maxChanged {
			t.Errorf("%d blocks have changed in .run/screenshots/%s.png; if it looks right, run scripts/screenshots", n, s.name)
		}
	}

	// The tolerance accepts what another browser may do, but not a missing part.
	c.open(shots[1])
	for style, accepted := range map[string]bool{
		"main { margin-top: 2px; padding-left: 17px }": true,
		"#servers td.number { visibility: hidden }":    false,
		"#clients polyline { display: none }":          false,
	} {
		must(t, c.page.Evaluate(c.ctx, fmt.Sprintf("(document.adoptedStyleSheets[1] = new CSSStyleSheet()).replaceSync(%q)", style), nil))
		n := changed(t, c.take(t.TempDir()+"/altered.png"), shots[1].name)
		if t.Logf("%s: %d blocks", style, n); (n <= maxChanged) != accepted {
			t.Errorf("%s changes %d blocks, and the limit is %d", style, n, maxChanged)
		}
	}

	const picture = "../../docs/dashboard.png"
	if *update {
		c.open(shot{"picture", 3, "/", ".trusted #connections a", 1240, 746, "light"})
		c.take(picture)
	}
	if info, err := os.Stat(picture); err != nil || info.Size() >= 200_000 {
		t.Errorf("%s must have less than 200 kB: %v", picture, err)
	}
}
