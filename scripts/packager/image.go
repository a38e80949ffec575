package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// imageUser is the ID of the user and the group that the server runs as.
const imageUser = 65532

// imageConfig returns the settings of the image without busybox. They equal those of deploy/docker/Dockerfile.
func imageConfig() v1.Config {
	return v1.Config{
		User:         fmt.Sprintf("%d:%[1]d", imageUser),
		Env:          []string{"PATH=/usr/local/bin:/usr/bin:/bin", "XDG_RUNTIME_DIR=/run", "STATE_DIRECTORY=/data"},
		Volumes:      map[string]struct{}{"/data": {}},
		ExposedPorts: map[string]struct{}{"4222/tcp": {}, "6222/tcp": {}, "6222/udp": {}, "8222/tcp": {}},
		Entrypoint:   []string{"/nats-server"},
		Cmd:          []string{"--config", "/nats-server.conf"},
	}
}

// writeImages writes both images. The second has one more layer.
func (r *release) writeImages(p *program, busybox tree) error {
	base, err := imageLayout(filepath.Join("bin", "image", p.arch))
	if err != nil {
		return err
	}
	base["shoal"] = p.binary
	base.add("usr/share/doc/shoal", p.licenses)
	config := imageConfig()
	config.Labels = map[string]string{
		"org.opencontainers.image.title":       "shoal",
		"org.opencontainers.image.description": summary,
		"org.opencontainers.image.version":     r.version,
		"org.opencontainers.image.revision":    r.commit,
	}
	if err := r.writeImage(r.version, p.arch, config, base); err != nil {
		return err
	}
	config.Entrypoint = []string{"docker-entrypoint.sh"}
	config.Cmd = []string{"nats-server", "--config", "/etc/nats/nats-server.conf"}
	return r.writeImage(r.version+"-busybox", p.arch, config, base, busybox)
}

// imageLayout runs deploy/docker/layout in dir and returns its files. It sets the owners itself, so it needs no root.
func imageLayout(dir string) (tree, error) {
	if _, err := output(exec.Command("sh", "deploy/docker/layout", dir)); err != nil {
		return nil, err
	}
	t, root := tree{}, os.DirFS(dir)
	return t, fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		switch info, err := d.Info(); {
		case err != nil:
			return err
		case info.Mode()&fs.ModeSticky != 0:
			t[name] = file{dir: true, mode: 0o1777, owner: imageUser}
		case info.Mode()&fs.ModeSymlink != 0:
			target, err := fs.ReadLink(root, name)
			t[name] = symlink(target)
			return err
		case !d.IsDir():
			return t.read(name, filepath.Join(dir, name), 0o644)
		}
		return nil
	})
}

// writeImage writes an OCI image layout as a tar file. It adds manifest.json, which "docker load" needs unless Docker
// stores its images in containerd.
func (r *release) writeImage(tag, arch string, config v1.Config, layers ...tree) error {
	archive := tree{"oci-layout": regular([]byte(`{"imageLayoutVersion":"1.0.0"}`))}
	addBlob := func(data []byte) string {
		name := fmt.Sprintf("blobs/sha256/%x", sha256.Sum256(data))
		archive[name] = regular(data)
		return name
	}
	created := v1.Time{Time: r.date}
	image, err := mutate.ConfigFile(mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON),
		&v1.ConfigFile{OS: "linux", Architecture: arch, Created: created, Config: config, RootFS: v1.RootFS{Type: "layers"}})
	if err != nil {
		return err
	}
	docker := tarball.Descriptor{RepoTags: []string{"shoal:" + tag}}
	for _, files := range layers {
		var packed bytes.Buffer
		if err := files.writeTarGzip(&packed, r.date); err != nil {
			return err
		}
		docker.Layers = append(docker.Layers, addBlob(packed.Bytes()))
		open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(packed.Bytes())), nil }
		layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
		if err != nil {
			return err
		}
		history := v1.History{Created: created, CreatedBy: "scripts/release"}
		if image, err = mutate.Append(image, mutate.Addendum{Layer: layer, History: history}); err != nil {
			return err
		}
	}

	rawConfig, configErr := image.RawConfigFile()
	manifest, manifestErr := image.RawManifest()
	entry, err := partial.Descriptor(image)
	if err := errors.Join(configErr, manifestErr, err); err != nil {
		return err
	}
	addBlob(manifest)
	docker.Config = addBlob(rawConfig)
	entry.ArtifactType, entry.Platform = "", &v1.Platform{OS: "linux", Architecture: arch}
	// containerd needs the long form to which all engines expand the name "shoal".
	entry.Annotations = map[string]string{"io.containerd.image.name": "docker.io/library/shoal:" + tag, "org.opencontainers.image.ref.name": tag}
	for name, value := range map[string]any{
		"index.json":    v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex, Manifests: []v1.Descriptor{*entry}},
		"manifest.json": tarball.Manifest{docker},
	} {
		data, err := json.Marshal(value)
		if err != nil {
			return err
		}
		archive[name] = regular(data)
	}
	return r.write(fmt.Sprintf("shoal-%s-image-%s.tar", tag, arch), func(w io.Writer) error { return archive.writeTar(w, r.date) })
}
