package lab

import (
	"bufio"
	"encoding/json"
	"net"
	"sync"
	"time"
)

// Watcher is a client that records the URLs that the server advertises.
type Watcher struct {
	socket net.Conn

	mutex sync.Mutex
	list  []Update
}

// Update holds the connect_urls of one INFO and its arrival time.
type Update struct {
	At   time.Time
	URLs map[string]bool
}

// Watch connects a watcher to the node. The caller must close it.
func (n *Node) Watch() (*Watcher, error) {
	socket, err := n.namespace.Dial("tcp", "127.0.0.1:"+clientPort)
	if err != nil {
		return nil, err
	}
	_, err = socket.Write([]byte("CONNECT {\"verbose\":false,\"protocol\":1,\"lang\":\"go\",\"version\":\"1\",\"name\":\"watcher\"}\r\nPING\r\n"))
	if err != nil {
		return nil, err
	}
	w := &Watcher{socket: socket}
	go w.read()
	return w, nil
}

func (w *Watcher) read() {
	lines := bufio.NewReader(w.socket)
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			return
		}
		if len(line) > 4 && line[:4] == "PING" {
			_, _ = w.socket.Write([]byte("PONG\r\n"))
		}
		if len(line) < 5 || line[:5] != "INFO " {
			continue
		}
		var info struct {
			ConnectURLs []string `json:"connect_urls"`
		}
		if json.Unmarshal([]byte(line[5:]), &info) != nil {
			continue
		}
		update := Update{At: time.Now(), URLs: map[string]bool{}}
		for _, url := range info.ConnectURLs {
			update.URLs[url] = true
		}
		w.mutex.Lock()
		w.list = append(w.list, update)
		w.mutex.Unlock()
	}
}

// Updates returns all updates received so far.
func (w *Watcher) Updates() []Update {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return append([]Update(nil), w.list...)
}

// Close ends the connection.
func (w *Watcher) Close() { w.socket.Close() }
