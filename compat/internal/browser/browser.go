package browser

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// startTimeout and closeTimeout limit the wait for the browser to start and to exit.
const (
	startTimeout = time.Minute
	closeTimeout = 5 * time.Second
)

// programNames are the usual names of the executable. Debian uses the first.
var programNames = []string{"chromium", "chromium-browser", "google-chrome"}

// Find returns the path of the Chromium executable.
func Find() (string, error) {
	for _, name := range programNames {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("chromium is not installed (apt-get install chromium)")
}

// Browser is a running process.
type Browser struct {
	command *exec.Cmd
	log     bytes.Buffer  // process output; read it only after the process exits
	dir     string        // profile directory
	done    chan struct{} // closed when the process exits

	writeMu  sync.Mutex // guards commands
	commands *os.File

	mu      sync.Mutex // guards the fields below
	lastID  int
	pending map[int]chan<- reply
	pages   map[string]*Page // by session
	exitErr error            // set when the process exits; later calls return it
}

// message is a DevTools command, response or event.
type message struct {
	ID      int             `json:"id,omitempty"`
	Session string          `json:"sessionId,omitempty"`
	Method  string          `json:"method,omitempty"`
	Params  json.RawMessage `json:"params,omitempty"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   *struct {
		Message string `json:"message"`
	} `json:"error,omitempty"`
}

type reply struct {
	result json.RawMessage
	err    error
}

// Start starts a browser that can reach only this machine. The caller must call Close.
func Start() (*Browser, error) {
	path, err := Find()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "browser-")
	if err != nil {
		return nil, err
	}
	b := &Browser{dir: dir, done: make(chan struct{}), pending: make(map[int]chan<- reply), pages: make(map[string]*Page)}
	commands, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	from, replies, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	b.commands = to
	b.command = exec.Command(path, "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-extensions", "--mute-audio",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
		"--user-data-dir="+dir, "--remote-debugging-pipe", "about:blank")
	b.command.ExtraFiles = []*os.File{commands, replies} // descriptors 3 and 4
	b.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	b.command.Stdout, b.command.Stderr = &b.log, &b.log
	err = b.command.Start()
	commands.Close()
	replies.Close()
	if err != nil {
		to.Close()
		from.Close()
		return nil, errors.Join(fmt.Errorf("start %s: %w", path, err), os.RemoveAll(dir))
	}
	go b.read(from)
	// Wait for a first response. Opening a page during startup can crash the browser.
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	if err := b.call(ctx, "", "Browser.getVersion", struct{}{}, nil); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// read dispatches responses and events until the browser exits.
func (b *Browser) read(from *os.File) {
	defer close(b.done)
	defer from.Close()
	for r := bufio.NewReader(from); ; {
		text, err := r.ReadBytes(0)
		if err != nil {
			break
		}
		var m message
		if json.Unmarshal(text[:len(text)-1], &m) != nil {
			continue
		}
		b.mu.Lock()
		page, waiting := b.pages[m.Session], b.pending[m.ID]
		delete(b.pending, m.ID)
		b.mu.Unlock()
		switch {
		case m.ID == 0 && page != nil:
			page.handleEvent(&m)
		case m.ID == 0 || waiting == nil:
		case m.Error != nil:
			waiting <- reply{err: errors.New(m.Error.Message)}
		default:
			waiting <- reply{result: m.Result}
		}
	}
	err := b.command.Wait()
	const maxLogTail = 2000
	text := b.log.String()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.exitErr = fmt.Errorf("the browser has ended (%v): %s", err, text[max(0, len(text)-maxLogTail):])
	for _, waiting := range b.pending {
		waiting <- reply{err: b.exitErr}
	}
}

// call sends a command and waits for the response. It decodes the response into result, unless result is nil.
func (b *Browser) call(ctx context.Context, session, method string, params, result any) error {
	text, err := json.Marshal(params)
	if err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	answer := make(chan reply, 1)
	b.mu.Lock()
	if b.exitErr != nil {
		defer b.mu.Unlock()
		return fmt.Errorf("%s: %w", method, b.exitErr)
	}
	b.lastID++
	id := b.lastID
	b.pending[id] = answer
	b.mu.Unlock()

	text, err = json.Marshal(message{ID: id, Session: session, Method: method, Params: text})
	if err == nil {
		b.writeMu.Lock()
		_, err = b.commands.Write(append(text, 0))
		b.writeMu.Unlock()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	select {
	case got := <-answer:
		if got.err != nil {
			return fmt.Errorf("%s: %w", method, got.err)
		}
		if result == nil {
			return nil
		}
		return json.Unmarshal(got.result, result)
	case <-ctx.Done():
		b.mu.Lock()
		delete(b.pending, id)
		b.mu.Unlock()
		return fmt.Errorf("%s: %w", method, ctx.Err())
	}
}

// Close ends the browser.
func (b *Browser) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = b.call(ctx, "", "Browser.close", struct{}{}, nil)
	select {
	case <-b.done:
	case <-ctx.Done():
		_ = b.command.Process.Kill()
		<-b.done
	}
	b.commands.Close()
	return os.RemoveAll(b.dir)
}
