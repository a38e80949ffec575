package deploy

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"

	"shoal/compat/internal/broker"
	"shoal/node/certs/certtest"
)

// TestAlerts checks that the alert rules parse, have descriptions and use only metrics that a server exports.
func TestAlerts(t *testing.T) {
	groups, errs := rulefmt.Parse(read(t, "prometheus", "alerts.yml"), false, model.UTF8Validation, parser.NewParser(parser.Options{}), slog.New(slog.DiscardHandler))
	for _, err := range errs {
		t.Error(err)
	}
	if t.Failed() {
		return
	}
	have := clusterMetrics(t)
	seen := map[string]bool{}
	for _, g := range groups.Groups {
		for _, r := range g.Rules {
			switch {
			case r.Alert == "" || seen[r.Alert]:
				t.Errorf("the alert name %q is empty or duplicated", r.Alert)
			case !slices.Contains([]string{"critical", "warning", "info"}, r.Labels["severity"]):
				t.Errorf("%s: severity is %q", r.Alert, r.Labels["severity"])
			case r.Annotations["summary"] == "" || r.Annotations["description"] == "":
				t.Errorf("%s: the summary or description is missing", r.Alert)
			}
			if r.Alert == "ShoalMemberFailed" && !strings.Contains(r.Annotations["summary"], "$labels.member") {
				t.Errorf("%s: the summary does not name the member", r.Alert)
			}
			seen[r.Alert] = true
			have.check(t, r.Alert, r.Expr)
		}
	}
	if len(seen) < 10 {
		t.Errorf("there are only %d alerts", len(seen))
	}
}

// TestDashboard checks the structure of the Grafana dashboard, and that its queries parse and use only
// metrics that a server exports.
func TestDashboard(t *testing.T) {
	type target struct{ Expr, RefID string }
	type panel struct {
		ID      int
		Type    string
		Title   string
		Targets []target
		GridPos struct{ H, W, X, Y int }
	}
	var d struct {
		UID, Title    string
		SchemaVersion int
		Panels        []panel
		Templating    struct {
			List []struct{ Name, Definition string }
		}
	}
	must(t, json.Unmarshal(read(t, "grafana", "shoal.json"), &d))
	if d.UID == "" || d.Title == "" || d.SchemaVersion == 0 || len(d.Panels) < 10 {
		t.Errorf("incomplete dashboard: %+v", d)
	}
	have := clusterMetrics(t)
	variables := strings.NewReplacer("$__rate_interval", "1m", "$cluster", ".*", "$instance", ".*")
	for _, v := range d.Templating.List {
		if v.Definition == "" {
			continue
		}
		query, ok := strings.CutPrefix(v.Definition, "label_values(")
		at := strings.LastIndexByte(query, ',')
		if !ok || at < 0 {
			t.Errorf("%s: %q is not a label_values query", v.Name, v.Definition)
			continue
		}
		have.check(t, v.Name, variables.Replace(query[:at]))
	}
	ids := map[int]bool{}
	for _, p := range d.Panels {
		if ids[p.ID] || p.GridPos.W == 0 || p.GridPos.X+p.GridPos.W > 24 || p.Title == "" {
			t.Errorf("%q: duplicate ID, invalid position or missing title", p.Title)
		}
		ids[p.ID] = true
		if p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("%q: shows nothing", p.Title)
		}
		for _, q := range p.Targets {
			have.check(t, p.Title, variables.Replace(q.Expr))
		}
	}
}

// metrics maps each metric name to its label names.
type metrics map[string]map[string]bool

// byPrometheus lists the metrics and labels that Prometheus itself adds.
var byPrometheus = []string{"up", "job", "instance"}

// check fails the test if the query is invalid or uses an unknown metric or label.
func (f metrics) check(t *testing.T, where, query string) {
	t.Helper()
	expr, err := parser.NewParser(parser.Options{}).ParseExpr(query)
	if err != nil {
		t.Errorf("%s: %v", where, err)
		return
	}
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		s, ok := node.(*parser.VectorSelector)
		if !ok || slices.Contains(byPrometheus, s.Name) {
			return nil
		}
		labels, ok := f[s.Name]
		if !ok {
			t.Errorf("%s: no server has %s", where, s.Name)
			return nil
		}
		for _, m := range s.LabelMatchers {
			if m.Name != model.MetricNameLabel && !labels[m.Name] && !slices.Contains(byPrometheus, m.Name) {
				t.Errorf("%s: %s has no label %s", where, s.Name, m.Name)
			}
		}
		return nil
	})
}

// clusterMetrics starts a two-node cluster and returns one server's metrics once all are present.
func clusterMetrics(t *testing.T) metrics {
	t.Helper()
	servers := make([]*broker.Server, 2)
	authority, err := certtest.New(t.TempDir())
	must(t, err)
	cert, err := authority.Issue("server", nil)
	must(t, err)
	join := ""
	for i, name := range []string{"one", "two"} {
		port, err := broker.FreePort()
		must(t, err)
		arguments := []string{"-a", "127.0.0.1", "-p", "-1", "-m", "-1", "-n", name, "--cluster", "nats://127.0.0.1:" + port,
			"--tlscert", cert.CertFile, "--tlskey", cert.KeyFile}
		if join != "" {
			arguments = append(arguments, "--join", join, "--store_dir", t.TempDir())
		}
		join = "127.0.0.1:" + port
		servers[i], err = broker.Launch(broker.Shoal, "", arguments...)
		must(t, err)
		t.Cleanup(func() {
			if err := servers[i].Stop(); err != nil {
				t.Error(err)
			}
		})
		must(t, servers[i].WaitReady())
	}
	nc, err := nats.Connect("tls://"+servers[1].Addr, nats.Secure(&tls.Config{InsecureSkipVerify: true}), nats.Timeout(time.Minute))
	must(t, err)
	defer nc.Close()
	js, err := nc.JetStream(nats.MaxWait(time.Minute))
	must(t, err)
	eventually(t, "there is a stream", func() bool {
		_, err := js.AddStream(&nats.StreamConfig{Name: "S"})
		return err == nil
	})
	_, err = js.AddConsumer("S", &nats.ConsumerConfig{Durable: "C"})
	must(t, err)
	var have metrics
	eventually(t, "the servers know each other", func() bool {
		have = scrape(t, servers[1].Monitor+"/metrics")
		return have["shoal_route_rtt_seconds"] != nil && have["shoal_member_rtt_seconds"] != nil
	})
	return have
}

var documented = regexp.MustCompile("`(shoal_[a-z_]+)`")

// TestMetricsAreDocumented compares a server's metrics with those in docs/monitoring.md.
func TestMetricsAreDocumented(t *testing.T) {
	inDocs := map[string]bool{}
	for _, m := range documented.FindAllSubmatch(read(t, "..", "docs", "monitoring.md"), -1) {
		inDocs[string(m[1])] = true
	}
	have := clusterMetrics(t)
	for name := range have {
		base := name
		for _, suffix := range []string{"_bucket", "_sum", "_count"} {
			base = strings.TrimSuffix(base, suffix)
		}
		if strings.HasPrefix(name, "shoal_") && !inDocs[base] {
			t.Errorf("%s is not documented", base)
		}
	}
	for name := range inDocs {
		if have[name] == nil && have[name+"_bucket"] == nil {
			t.Errorf("%s is documented but not exported", name)
		}
	}
}

func scrape(t *testing.T, url string) metrics {
	t.Helper()
	r, err := http.Get(url)
	must(t, err)
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(r.Body)
		t.Fatalf("%s: %s: %s", url, r.Status, text)
	}
	textParser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := textParser.TextToMetricFamilies(r.Body)
	must(t, err)
	have := metrics{}
	for name, family := range families {
		labels := map[string]bool{}
		for _, m := range family.GetMetric() {
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = true
			}
			if m.GetSummary() != nil {
				labels["quantile"] = true
			}
		}
		have[name] = labels
		if family.GetMetric()[0].GetHistogram() != nil {
			buckets := maps.Clone(labels)
			buckets["le"] = true
			have[name+"_bucket"], have[name+"_sum"], have[name+"_count"] = buckets, labels, labels
		}
	}
	return have
}
