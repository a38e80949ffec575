package main

import (
	"fmt"
	"strings"
)

// The packages are those of Debian 13, because the wget of Debian 12 crashes on -T, which health checks use.
// To update one, take Filename and SHA256 from "apt-cache show PACKAGE:ARCH", and sourceNote from Source and Built-Using.
var (
	busyboxPackages = map[string]debianPackage{
		"amd64": {"pool/main/b/busybox/busybox-static_1.37.0-6+b9_amd64.deb", "598a3fd92bdafc34cd81196b2952ad36e910e47a4ecf162f8ce5e8e262598e53"},
		"arm64": {"pool/main/b/busybox/busybox-static_1.37.0-6+b9_arm64.deb", "c833be48abfa16bc19c4966ec93e289ff1ce5d2f1476cad3a57bd105378cd15c"},
	}
	certificatesPackage = debianPackage{"pool/main/c/ca-certificates/ca-certificates_20250419+deb13u1_all.deb",
		"c10585ac22c7f617a73d394eea29ba71d0356f350ae973b19043d1b017f80f54"}
	licensesPackage = debianPackage{"pool/main/b/base-files/base-files_13.8+deb13u8_amd64.deb",
		"f5a0546098f38bad5843380521781fe7214e5a283d3bed63f79c505545f262af"}
)

const sourceNote = `/bin/busybox is the unchanged program of the package busybox-static in Debian 13. It is not part of shoal.
BusyBox is under the GNU GPL 2. It contains the GNU C Library, which is under the GNU LGPL 2.1.
Both licenses are in /usr/share/common-licenses. This command gets the complete source:

    apt-get source busybox=1:1.37.0-6 glibc=2.41-12+deb13u4

Debian's snapshot archive keeps these versions after the mirrors have dropped them.
Whoever distributes this image must also offer that source.
`

// applets get a link in /bin. The shell finds the other applets of busybox by itself.
const applets = `[ ash awk base64 basename cat chgrp chmod chown cp cut date df dirname du echo env expr false find grep gzip
	head hostname id ip kill killall less ln ls mkdir mktemp mv nc netstat nslookup pidof printf ps pwd readlink rm sed seq sh
	sha256sum sleep sort ssl_client stat tail tar tee telnet test timeout top touch tr true uname vi wc wget which whoami xargs`

// busybox returns the layer with the shell, its tools and the public certificate authorities.
func (r *release) busybox(arch string) (tree, error) {
	debian := tree{}
	for _, p := range []debianPackage{busyboxPackages[arch], certificatesPackage, licensesPackage} {
		files, err := p.unpack(r.debian)
		if err != nil {
			return nil, err
		}
		debian.add("", files)
	}
	var authorities []byte
	for _, name := range debian.names() {
		if strings.HasPrefix(name, "usr/share/ca-certificates/") {
			authorities = append(append(authorities, debian[name].data...), '\n')
		}
	}
	layer := tree{
		"bin/busybox":                         debian["usr/bin/busybox"],
		"usr/bin":                             symlink("../bin"),
		"etc/ssl/certs/ca-certificates.crt":   regular(authorities),
		"etc/nsswitch.conf":                   regular([]byte("hosts: files dns\n")),
		"usr/share/doc/busybox-static/SOURCE": regular([]byte(sourceNote)),
	}
	for _, name := range []string{"doc/busybox-static/copyright", "doc/ca-certificates/copyright", "common-licenses/GPL-2", "common-licenses/LGPL-2.1"} {
		layer["usr/share/"+name] = debian["usr/share/"+name]
	}
	for name, f := range layer {
		if f.data == nil && f.link == "" {
			return nil, fmt.Errorf("the Debian packages have nothing for /%s", name)
		}
	}
	for applet := range strings.FieldsSeq(applets) {
		layer["bin/"+applet] = symlink("busybox")
	}
	return layer, layer.read("usr/local/bin/docker-entrypoint.sh", "deploy/docker/docker-entrypoint.sh", 0o755)
}
