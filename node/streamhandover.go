package node

import (
	"context"
	"errors"
)

// suspend stops the streams of the old process, and describes them.
func (h *streamHost) suspend(context.Context) (draft []byte, err error) {
	if h == nil {
		return nil, nil
	}
	return nil, errors.New("a server with streams cannot be upgraded in place; restart it")
}

func (h *streamHost) held() []byte         { return nil }
func (h *streamHost) resume()              {}
func (h *streamHost) release()             {}
func (h *streamHost) prepare([]byte) error { return nil }
func (h *streamHost) inherit([]byte) error { return nil }
