package jetstream_test

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	js "github.com/nats-io/nats.go/jetstream"

	"shoal/wire/wiretest"
)

var program = flag.String("program", "", "the absolute `path` of the shoal that BenchmarkUpgrade runs")

// BenchmarkUpgrade upgrades real processes in turn under load, and fails if a client notices more than a delay. It
// reports the longest round of a publisher in each upgrade, as the median and the maximum.
func BenchmarkUpgrade(b *testing.B) {
	if *program == "" {
		b.Skip("it needs -program")
	}
	for _, tt := range []struct {
		name         string
		servers, miB int
		storage      js.StorageType
	}{
		{"single", 1, 0, js.FileStorage},
		{"cluster", 3, 0, js.FileStorage},
		{"1GiB-file", 1, 1024, js.FileStorage},
		{"1GiB-memory", 1, 1024, js.MemoryStorage},
	} {
		b.Run(tt.name, func(b *testing.B) {
			sockets, urls := startProcesses(b, tt.servers)
			l := newLoad(b, 10*time.Millisecond*time.Duration(tt.servers), urls...)
			fillStore(b, l.clients[0], tt.storage, tt.miB)
			waits := map[string][]time.Duration{}
			for _, replicas := range slices.Compact([]int{1, tt.servers}) {
				kind := fmt.Sprint("R", replicas)
				l.add(kind+"-file", js.FileStorage, replicas)
				l.add(kind+"-memory", js.MemoryStorage, replicas)
				l.addCreator(kind, replicas)
				waits[kind] = nil
			}
			l.await()
			l.longest("")
			for i := 0; b.Loop(); i++ {
				if out, err := exec.Command(*program, "upgrade", "--node", sockets[i%len(sockets)]).CombinedOutput(); err != nil {
					b.Fatalf("%v: %s", err, out)
				}
				l.await()
				for kind := range waits {
					waits[kind] = append(waits[kind], l.longest("publish "+kind))
				}
			}
			for kind, list := range waits {
				slices.Sort(list)
				b.ReportMetric(list[len(list)/2].Seconds()*1000, kind+"-median-ms")
				b.ReportMetric(list[len(list)-1].Seconds()*1000, kind+"-max-ms")
			}
		})
	}
}

func startProcesses(b *testing.B, count int) (sockets, urls []string) {
	freeAddress := func() string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		check(b, err)
		defer l.Close()
		return l.Addr().String()
	}
	var routes string
	for i := range count {
		dir, url, route := b.TempDir(), freeAddress(), freeAddress()
		socket, path := filepath.Join(dir, "admin"), filepath.Join(dir, "shoal.conf")
		config := fmt.Sprintf("server_name: n%d, listen: %q, admin_socket: %q, http: %q, jetstream {store_dir: %q, max_memory_store: 2G}\n", i, url, socket, freeAddress(), dir)
		if count > 1 {
			config += fmt.Sprintf("cluster {name: c, listen: %q, routes: [%s]}\n", route, routes)
			routes = fmt.Sprintf(`"nats://%s"`, route)
		}
		check(b, os.WriteFile(path, []byte(config), 0o600))
		server := exec.Command(*program, "-c", path)
		if testing.Verbose() {
			server.Stderr = os.Stderr
		}
		check(b, server.Start())
		b.Cleanup(func() {
			server.Process.Signal(syscall.SIGTERM)
			server.Wait()
		})
		wiretest.Eventually(b, "the server is healthy", func() bool { return exec.Command(*program, "health", "--node", socket).Run() == nil })
		sockets, urls = append(sockets, socket), append(urls, url)
	}
	return sockets, urls
}

// fillStore stores messages of 1 KiB.
func fillStore(b *testing.B, c js.JetStream, storage js.StorageType, miB int) {
	stream, err := c.CreateStream(b.Context(), js.StreamConfig{Name: "large", Storage: storage})
	check(b, err)
	for payload := make([]byte, 1024); miB > 0; miB-- {
		for range 1024 {
			check(b, c.Conn().Publish("large", payload))
		}
		_, err = stream.Info(b.Context()) // waits for them
		check(b, err)
	}
}
