package secrets

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"shoal/command/console"
)

// GossipKeyVariable is the environment variable that can replace the key file. It holds comma-separated keys.
const GossipKeyVariable = "SHOAL_GOSSIP_KEY"

// WriteKeys replaces the gossip keys in a file atomically.
func WriteKeys(path string, keys [][]byte) error {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	file, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*") // with mode 0600
	if err != nil {
		return fmt.Errorf("cannot create a temporary file next to %s: %w", path, console.Cause(err))
	}
	for _, key := range keys {
		if err == nil {
			_, err = fmt.Fprintln(file, base64.StdEncoding.EncodeToString(key))
		}
	}
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		os.Remove(file.Name())
		return fmt.Errorf("cannot write %s: %w", path, console.Cause(err))
	}
	return nil
}

// ParseKeys parses gossip keys separated by newlines or commas. Its errors never contain a key.
func ParseKeys(text string) ([][]byte, error) {
	var keys [][]byte
	for i, line := range strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == ',' }) {
		if line = strings.TrimSpace(line); line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		key, err := ParseKey(line)
		if err != nil {
			return nil, fmt.Errorf("key %d %w", i+1, err)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, errors.New("has no key, shoal keys generate makes one")
	}
	return keys, nil
}

// ParseKey decodes one base64 gossip key.
func ParseKey(text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, errors.New("is not base64, shoal keys generate creates a valid key")
	}
	switch len(key) {
	case 16, 24, 32:
		return key, nil
	}
	return nil, fmt.Errorf("is %d bytes long, use 16, 24 or 32; shoal keys generate makes one", len(key))
}
