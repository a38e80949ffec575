package monitor

import (
	"bufio"
	"encoding/json"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"shoal/node"
)

// serveDashboard serves the monitoring pages of a node.
func serveDashboard(t *testing.T) (url string, w *testSource) {
	t.Helper()
	w = startNode(t, node.Options{ServerName: "lone"})
	s := httptest.NewServer(NewHandler(New(w)))
	t.Cleanup(s.Close)
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	return s.URL, w
}

func TestDashboardFiles(t *testing.T) {
	url, _ := serveDashboard(t)
	size := 0
	for path, kind := range map[string]string{
		"/":                     "text/html",
		"/streams":              "text/html",
		"/dashboard/common.js":  "text/javascript",
		"/dashboard/streams.js": "text/javascript",
		"/dashboard/app.js":     "text/javascript",
		"/dashboard/style.css":  "text/css",
		"/dashboard/icon.svg":   "image/svg+xml",
	} {
		r, err := http.Get(url + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(r.Body)
		r.Body.Close()
		if err != nil || r.StatusCode != http.StatusOK || !strings.HasPrefix(r.Header.Get("Content-Type"), kind) {
			t.Errorf("%s: %s, %s, %v", path, r.Status, r.Header.Get("Content-Type"), err)
		}
		if !strings.Contains(r.Header.Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s has no strict policy", path)
		}
		size += len(body)
	}
	if size > 200<<10 {
		t.Errorf("the assets total %d bytes", size)
	}
	r, err := http.Get(url + "/dashboard/none")
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	if r.StatusCode != http.StatusNotFound {
		t.Errorf("missing file: %s", r.Status)
	}
}

// TestDashboardIsSmallAndFast loads each page with all its files, and then its first figures.
func TestDashboardIsSmallAndFast(t *testing.T) {
	url, _ := serveDashboard(t)
	reference := regexp.MustCompile(`"(?:dashboard|\.)(/\w+\.\w+)"`)
	load := func(page, figures string) (size int) {
		for paths, i := []string{page}, 0; i < len(paths); i++ {
			r, err := http.Get(url + paths[i])
			if err != nil || r.StatusCode != http.StatusOK {
				t.Fatalf("%s: %v, %v", paths[i], r, err)
			}
			body, _ := io.ReadAll(r.Body)
			r.Body.Close()
			size += len(body)
			for _, m := range reference.FindAllSubmatch(body, -1) {
				if path := "/dashboard" + string(m[1]); !slices.Contains(paths, path) {
					paths = append(paths, path)
				}
			}
		}
		r, err := http.Get(url + figures)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if _, err := bufio.NewReader(r.Body).ReadString(']'); err != nil {
			t.Fatal(err)
		}
		return size
	}
	for page, figures := range map[string]string{"/": "/dashboard/events", "/streams": "/dashboard/streams.json"} {
		const limit = 300 * time.Millisecond
		size, took := 0, time.Hour
		for try := 0; try < 50 && took > limit; try++ { // the machine may be busy
			began := time.Now()
			size = load(page, figures)
			took = time.Since(began)
		}
		if t.Logf("%s: %d bytes in %v", page, size, took); size >= 60_000 || took > limit {
			t.Errorf("%s: want less than 60 kB within %v", page, limit)
		}
	}
}

// TestDashboardKeepsItsPolicy searches the assets for code that violates the content security policy or could
// render client-chosen names as markup.
func TestDashboardKeepsItsPolicy(t *testing.T) {
	forbidden := regexp.MustCompile(`(?i)\sstyle=|<style|<script[^>]*>[^<]|\son[a-z]+="|https?://(?:[^w]|w[^w]|ww[^w]|www\.[^w]|www\.w[^3])|innerHTML|outerHTML|insertAdjacentHTML|eval\(|document\.write|setAttribute\("style`)
	err := fs.WalkDir(dashboardFiles, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		body, err := dashboardFiles.ReadFile(path)
		if err != nil {
			return err
		}
		if found := forbidden.Find(body); found != nil {
			t.Errorf("%s has %q", path, found)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestDashboardEvents(t *testing.T) {
	url, w := serveDashboard(t)
	r, err := http.Get(url + "/dashboard/events")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if got := r.Header.Get("Content-Type"); got != "text/event-stream" {
		t.Errorf("content type is %q", got)
	}
	lines := bufio.NewScanner(r.Body)
	for events := 0; events < 2 && lines.Scan(); {
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok {
			continue
		}
		events++
		var o overview
		if err := json.Unmarshal([]byte(data), &o); err != nil {
			t.Fatal(err)
		}
		if o.Name != "lone" || len(o.Servers) != 1 || o.Servers[0].Stats == nil || o.Degraded == nil || o.Drift == nil {
			t.Errorf("got %s", data)
		}
	}
	if err := w.node.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		t.Errorf("the events of a node that has stopped: %v", err)
	}
}

func TestDashboardWatchersAreBounded(t *testing.T) {
	url, _ := serveDashboard(t)
	for range maxWatchers {
		r, err := http.Get(url + "/dashboard/events")
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if r.StatusCode != http.StatusOK {
			t.Fatal(r.Status)
		}
	}
	r, err := http.Get(url + "/dashboard/events")
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	if r.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("one page too many: %s", r.Status)
	}
}

func TestDashboardConnections(t *testing.T) {
	url, w := serveDashboard(t)
	w.client(`CONNECT {"verbose":false,"name":"<b>Büro</b>","lang":"go"}` + "\r\nPING\r\n")
	for query, want := range map[string]int{"": 1, "?filter=b%C3%BCro": 1, "?filter=other": 0, "?sort=msgs_to": 1, "?server=none": 0} {
		r, err := http.Get(url + "/dashboard/connections" + query)
		if err != nil {
			t.Fatal(err)
		}
		var found FoundConnections
		err = json.NewDecoder(r.Body).Decode(&found)
		r.Body.Close()
		if err != nil || found.Total != want || len(found.Connections) != want {
			t.Errorf("%s: got %+v, %v; want %d connections", query, found, err, want)
		}
	}
	status := func(path string) int {
		r, err := http.Get(url + path)
		if err != nil {
			t.Fatal(err)
		}
		r.Body.Close()
		return r.StatusCode
	}
	if got := status("/dashboard/connections?sort=none"); got != http.StatusBadRequest {
		t.Errorf("unknown sort order: %d", got)
	}
	w.starting = true
	for _, path := range []string{"/dashboard/connections", "/dashboard/events"} {
		if got := status(path); got != http.StatusServiceUnavailable {
			t.Errorf("%s during startup: %d", path, got)
		}
	}
}
