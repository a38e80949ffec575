package handover

import (
	"errors"
	"net"
	"os"
	"slices"
	"syscall"
)

// maxFilesPerWrite is below the limit of every system.
const maxFilesPerWrite = 64

// Pair returns the two ends of a new Unix socket. Child processes do not inherit them.
func Pair() (a, b *net.UnixConn, err error) {
	syscall.ForkLock.RLock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	files := []*os.File{newFile(fds[0]), newFile(fds[1])}
	defer CloseFiles(files)
	if a, err = UnixConn(files[0]); err != nil {
		return nil, nil, err
	}
	if b, err = UnixConn(files[1]); err != nil {
		a.Close()
		return nil, nil, err
	}
	return a, b, nil
}

// UnixConn returns a copy of the Unix socket in f.
func UnixConn(f *os.File) (*net.UnixConn, error) {
	nc, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	socket, ok := nc.(*net.UnixConn)
	if !ok {
		nc.Close()
		return nil, errors.New("the file is not a Unix socket")
	}
	return socket, nil
}

// CloseFiles closes all files.
func CloseFiles(files []*os.File) {
	for _, f := range files {
		f.Close()
	}
}

func newFile(fd int) *os.File { return os.NewFile(uintptr(fd), "socket") }

// writeFiles sends the descriptors in groups, each attached to one byte.
func (c *Conn) writeFiles(sockets []syscall.Conn) error {
	for group := range slices.Chunk(sockets, maxFilesPerWrite) {
		if err := c.writeGroup(group, nil); err != nil {
			return err
		}
	}
	return nil
}

// writeGroup nests the calls of Control, so that no descriptor is closed and reused before it is sent.
func (c *Conn) writeGroup(sockets []syscall.Conn, fds []int) error {
	if len(sockets) == 0 {
		_, _, err := c.socket.WriteMsgUnix([]byte{0}, syscall.UnixRights(fds...), nil)
		return err
	}
	raw, err := sockets[0].SyscallConn()
	if err != nil {
		return err
	}
	if closed := raw.Control(func(fd uintptr) { err = c.writeGroup(sockets[1:], append(fds, int(fd))) }); closed != nil {
		return closed
	}
	return err
}

func (c *Conn) readFiles(count int) (files []*os.File, err error) {
	for len(files) < count && err == nil {
		files, err = c.readGroup(files)
	}
	if err != nil {
		CloseFiles(files)
		return nil, err
	}
	return files, nil
}

// readGroup appends the files that come with the next byte.
func (c *Conn) readGroup(files []*os.File) ([]*os.File, error) {
	control := make([]byte, syscall.CmsgSpace(4*maxFilesPerWrite))
	_, n, flags, _, err := c.socket.ReadMsgUnix(make([]byte, 1), control)
	if err != nil {
		return files, err
	}
	messages, _ := syscall.ParseSocketControlMessage(control[:n])
	for _, m := range messages {
		fds, _ := syscall.ParseUnixRights(&m)
		for _, fd := range fds {
			files = append(files, newFile(fd))
		}
	}
	switch {
	case flags&syscall.MSG_CTRUNC != 0:
		return files, errors.New("the process may not open enough files; raise LimitNOFILE or ulimit -n")
	case len(messages) == 0:
		return files, ErrNotShoal
	}
	return files, nil
}
