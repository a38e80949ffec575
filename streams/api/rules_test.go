package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"shoal/subjects"
)

// existing holds the streams that the recorded requests refer to.
var existing = map[string]*StreamConfig{
	"O": {Name: "O", Subjects: []string{"o.>"}, MaxMsgSize: 100, AllowDirect: true},
	"Y": {Name: "Y", Sources: []*Source{{Name: "S", FilterSubject: "a"}}},
	"M": {Name: "M", Mirror: &Source{Name: "O"}},
	"W": {Name: "W", Retention: RetentionWorkQueue},
	"L": {Name: "L", ConsumerLimits: ConsumerLimits{MaxAckPending: 5, InactiveThreshold: 9 * time.Second}},
}

func prepareStream(body string) (*StreamConfig, *Error) {
	r := StreamConfigRequest{StreamConfig: StreamConfig{Name: "S"}}
	if err := Decode([]byte(body), &r, true); err != nil {
		return nil, err
	}
	if err := r.Prepare(Limits{}, r.Pedantic); err != nil {
		return nil, err
	}
	return &r.StreamConfig, r.PrepareOrigins(func(name string) *StreamConfig { return existing[name] }, r.Pedantic)
}

func prepareConsumer(body string) (*ConsumerConfig, *Error) {
	r := ConsumerRequest{Stream: "O", Config: &ConsumerConfig{Durable: "c"}}
	if err := Decode([]byte(body), &r, true); err != nil {
		return nil, err
	}
	if err := r.CheckSubject([]string{r.Stream, "c"}, false); err != nil {
		return nil, err
	}
	return r.Config, r.Config.Prepare(cmp.Or(existing[r.Stream], existing["O"]), Limits{}, r.Pedantic)
}

type config[T any] interface {
	CheckUpdate(T) *Error
	Equal(T) bool
	Reported() T
}

type recording struct{ create, update, want string }

func recordings(t testing.TB, file string) (list []recording) {
	text, err := os.ReadFile("testdata/" + file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if requests, want, ok := strings.Cut(strings.TrimSpace(line), " => "); ok {
			create, update, _ := strings.Cut(requests, " | ")
			list = append(list, recording{create, update, want})
		}
	}
	return list
}

func replay[T config[T]](t *testing.T, file string, prepare func(string) (T, *Error)) {
	long := strings.Repeat("x", 200_000)
	for _, r := range recordings(t, file) {
		c, err := prepare(strings.ReplaceAll(r.create, "LONG", long))
		if old := c; err == nil && r.update != "" {
			if c, err = prepare(r.update); err == nil {
				err = c.CheckUpdate(old)
			}
		}
		if err != nil {
			if fmt.Sprint(err.Code, " ", err.Description) != r.want {
				t.Errorf("%+v: got %v", r, err)
			}
			continue
		}
		var got, want map[string]any
		text, _ := json.Marshal(c)
		if json.Unmarshal(text, &got) != nil || json.Unmarshal([]byte(r.want), &want) != nil {
			t.Errorf("%+v: got no error", r)
		}
		for field := range want {
			if !reflect.DeepEqual(got[field], want[field]) {
				t.Errorf("%+v: %s is %v", r, field, got[field])
			}
		}
	}
}

func TestStreamRules(t *testing.T)   { replay(t, "streams.txt", prepareStream) }
func TestConsumerRules(t *testing.T) { replay(t, "consumers.txt", prepareConsumer) }

// fuzzConfig checks that a client can always send back the configuration that it was given.
func fuzzConfig[T config[T]](f *testing.F, file, request string, prepare func(string) (T, *Error)) {
	for _, r := range recordings(f, file) {
		f.Add(cmp.Or(r.update, r.create))
	}
	f.Fuzz(func(t *testing.T, body string) {
		c, err := prepare(body)
		if err != nil {
			return
		}
		text, failure := json.Marshal(c.Reported())
		if failure != nil {
			t.Fatal(failure)
		}
		if again, err := prepare(fmt.Sprintf(request, text)); err != nil || !again.Equal(c) || again.CheckUpdate(c) != nil {
			t.Fatalf("%s became %+v, %v", text, again, err)
		}
	})
}

func FuzzStreamConfig(f *testing.F) { fuzzConfig(f, "streams.txt", "%s", prepareStream) }

func FuzzConsumerConfig(f *testing.F) {
	fuzzConfig(f, "consumers.txt", `{"stream_name":"Y","config":null}{"config":%s}`, prepareConsumer)
}

func codeOf(err *Error) Code { return cmp.Or(err, &Error{}).Code }

func TestCheckSubject(t *testing.T) {
	for _, tt := range []struct {
		args        string
		durableCall bool
		config      ConsumerConfig
		want        Code
	}{
		{"S", false, ConsumerConfig{Name: "c"}, 0},
		{"S.c.a.*", false, ConsumerConfig{FilterSubject: "a.*"}, 0},
		{"T.c", false, ConsumerConfig{}, 10056},
		{"S", false, ConsumerConfig{Durable: "c"}, 10020},
		{"S.c", false, ConsumerConfig{Durable: "d"}, 10017},
		{"S.c", true, ConsumerConfig{}, 10018},
		{"S.a/b", false, ConsumerConfig{}, 10127},
		{"S.c.a", false, ConsumerConfig{}, 10131},
		{"S.c.a", false, ConsumerConfig{FilterSubjects: []string{"a"}}, 10137},
	} {
		r := ConsumerRequest{Stream: "S", Config: &tt.config}
		if err := r.CheckSubject(strings.Split(tt.args, "."), tt.durableCall); codeOf(err) != tt.want {
			t.Errorf("%s: got %v, want %d", tt.args, err, tt.want)
		}
	}
}

func TestCheckWorkQueue(t *testing.T) {
	for _, tt := range []struct {
		filter, other string
		want          Code
	}{{"a", "b", 0}, {"", "b", 10099}, {"a", "", 10100}, {"a.*", "*.b", 10100}} {
		c := ConsumerConfig{FilterSubject: tt.filter}
		if err := c.CheckWorkQueue([]*ConsumerConfig{{FilterSubject: tt.other}}); codeOf(err) != tt.want {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}

func TestOverlap(t *testing.T) {
	patterns := strings.Fields("a b * > a.a a.* *.b a.> *.> a.b.c *.*.>")
	for _, a := range patterns {
		for _, b := range patterns {
			if _, want := subjects.Intersect(a, b); overlap(a, b) != want {
				t.Errorf("overlap(%s, %s) is not %t", a, b, want)
			}
		}
	}
}
