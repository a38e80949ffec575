package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

// writePackages writes the .deb and the .rpm. They have no link named nats-server, so that both servers can be
// installed during a migration.
func (r *release) writePackages(p *program, docs tree) error {
	unit, err := os.ReadFile("deploy/systemd/shoal.service")
	if err != nil {
		return err
	}
	content := tree{
		"usr/bin/shoal":                        p.binary,
		"usr/lib/systemd/system/shoal.service": regular(bytes.ReplaceAll(unit, []byte("/usr/local/"), []byte("/usr/"))),
	}.add("usr/share", docs).add("usr/share/doc/shoal", p.licenses)
	if err := r.writePackage(rpm.DefaultRPM, "rpm", p.arch, content, "/usr/sbin/useradd"); err != nil {
		return err
	}
	content["usr/share/doc/shoal/copyright"] = p.licenses["LICENSE"]
	content["usr/share/zsh/vendor-completions/_shoal"] = docs[zshCompletion]
	delete(content, "usr/share/"+zshCompletion)
	return r.writePackage(deb.Default, "deb", p.arch, content, "passwd")
}

// writePackage writes one package. useradd is the dependency that provides that program.
func (r *release) writePackage(packager nfpm.Packager, format, arch string, content tree, useradd string) error {
	info := &nfpm.Info{
		Name: "shoal", Version: r.version, Arch: arch, Platform: "linux", MTime: r.date,
		Section: "net", Priority: "optional", License: "Apache-2.0", Maintainer: "The shoal authors",
		Description: summary + "\nOne program is both the server, with streams, clustering and a dashboard,\nand a command line client.",
	}
	info.Depends, info.Deb.Predepends = []string{useradd}, []string{useradd}
	info.RPM.BuildHost = "localhost"
	info.Scripts = nfpm.Scripts{
		PreInstall: "deploy/package/preinstall", PostInstall: "deploy/package/postinstall",
		PreRemove: "deploy/package/preremove", PostRemove: "deploy/package/postremove",
	}
	add := func(kind, source, name, owner, group string, mode fs.FileMode) {
		info.Contents = append(info.Contents, &files.Content{Type: kind, Source: source, Destination: "/" + name,
			FileInfo: &files.ContentFileInfo{Owner: owner, Group: group, Mode: mode, MTime: r.date}})
	}
	for _, dir := range []string{"etc/shoal", "usr/share/doc/shoal", "usr/share/doc/shoal/examples"} {
		add(files.TypeDir, "", dir, "root", "root", 0o755)
	}
	add(files.TypeDir, "", "var/lib/shoal", "shoal", "shoal", 0o700)
	add(files.TypeConfigNoReplace, "deploy/package/shoal.conf", "etc/shoal/shoal.conf", "root", "shoal", 0o640)
	for _, name := range content.names() {
		source := filepath.Join("bin", "package", name) // nfpm reads only from the disk
		if err := errors.Join(os.MkdirAll(filepath.Dir(source), 0o755), os.WriteFile(source, content[name].data, 0o644)); err != nil {
			return err
		}
		add(files.TypeFile, source, name, "root", "root", fs.FileMode(content[name].mode))
	}
	return r.write(fmt.Sprintf("shoal-%s-linux-%s.%s", r.version, arch, format), func(w io.Writer) error {
		return packager.Package(nfpm.WithDefaults(info), w)
	})
}
