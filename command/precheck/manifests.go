package precheck

import (
	"encoding/base64"
	"fmt"
	"path"
	"slices"
	"strings"

	"shoal/node/config"
)

// describeManifests finds the server's configuration among Kubernetes objects.
func describeManifests(r *report, f *file, objects []tree) (*installation, error) {
	for _, item := range objects[0].list("items") {
		objects = append(objects, asTree(item))
	}
	in := &installation{kind: "Kubernetes manifests", replace: "Change the image to " + plainImage, beside: "Deploy a second cluster with " + plainImage}
	for _, object := range objects {
		name, data := object.text("metadata.name"), dataOf(object)
		var included []string
		for _, text := range data {
			for _, other := range config.Includes(asText(text)) {
				included = append(included, path.Base(other))
			}
		}
		open := func(at string) *file {
			if key := path.Base(at); data[key] != nil {
				return &file{name: name + "/" + key, text: asText(data[key])}
			}
			return nil
		}
		for _, key := range data.keys() {
			if path.Ext(key) == ".conf" && strings.Contains(name+key, "nats") && !slices.Contains(included, key) {
				in.servers = append(in.servers, &server{name: name + "/" + key, args: []string{"-c", key}, open: open})
			}
		}
	}
	if len(in.servers) == 0 {
		return nil, fmt.Errorf("%s: has Kubernetes objects, but no ConfigMap or Secret with a file such as nats.conf", f.name)
	}
	r.add(unchecked, "The flags and probes of the pods")
	return in, nil
}

// dataOf returns the files in a ConfigMap or a Secret.
func dataOf(object tree) tree {
	data := tree{}.merge(object.tree("data"))
	if object.text("kind") == "Secret" {
		for key, encoded := range data {
			if text, err := base64.StdEncoding.DecodeString(asText(encoded)); err == nil {
				data[key] = string(text)
			}
		}
	}
	return data.merge(object.tree("stringData"))
}
