package precheck

import "slices"

// old returns the configuration for the chart before version 1.0.
func (c *chart) old() tree {
	v := c.values
	settings := tree{"http_port": 8222, "tls": c.oldTLS("nats"), "allow_non_tls": v.get("nats.tls.allowNonTLS"), "mappings": v.get("nats.mappings")}
	for key, value := range map[string]string{
		"max_connections": "maxConnections", "max_subscriptions": "maxSubscriptions", "max_control_line": "maxControlLine",
		"max_payload": "maxPayload", "max_pending": "maxPending", "ping_max": "maxPings",
	} {
		settings[key] = unquoted(v.text("nats.limits." + value))
	}
	for key, value := range map[string]string{
		"write_deadline": "writeDeadline", "ping_interval": "pingInterval",
		"lame_duck_duration": "lameDuckDuration", "lame_duck_grace_period": "lameDuckGracePeriod",
	} {
		settings[key] = v.get("nats.limits." + value)
	}
	for name, block := range defaultBlocks(v) {
		block["tls"], block["authorization"] = c.oldTLS(name), v.get(name+".authorization")
		if name == "websocket" {
			block["no_tls"] = block["tls"] == nil
		}
		settings[name] = block
	}
	if v.enabled("nats.jetstream") {
		streams := tree{
			"store_dir": "/data", "domain": v.get("nats.jetstream.domain"),
			"max_mem": unquoted(v.text("nats.jetstream.memStorage.size")), "max_file": unquoted(v.text("nats.jetstream.fileStorage.size")),
		}
		if v.hasAny("nats.jetstream.encryption.key nats.jetstream.encryption.secret") {
			streams["key"] = "set"
		}
		settings["jetstream"] = streams
	}
	for _, extra := range v.list("nats.config") {
		if name := asTree(extra).text("name"); name != "" {
			settings[name+"$include"] = name + "/" + name + ".conf"
		}
	}
	if v.enabled("auth") {
		settings.merge(oldAuth(v.tree("auth")))
	}
	return settings
}

func (c *chart) oldTLS(listener string) any {
	v := c.values.tree(listener + ".tls")
	if len(v) == 0 {
		return nil
	}
	return certificateBlock(listener, v).merge(tree{
		"verify": v["verify"], "verify_and_map": v["verifyAndMap"], "insecure": v["insecure"], "timeout": v["timeout"],
		"cipher_suites": v["cipherSuites"], "curve_preferences": v["curvePreferences"],
	})
}

func oldAuth(v tree) tree {
	if resolver := v.text("resolver.type"); resolver != "" && resolver != "none" || v["operatorjwt"] != nil {
		return tree{"operator": "set"}
	}
	settings := tree{"accounts": v.get("basic.accounts"), "no_auth_user": v.get("basic.noAuthUser"), "system_account": v["systemAccount"]}
	if users := slices.Concat(v.list("basic.users"), v.list("nkeys.users")); len(users) > 0 {
		settings["authorization"] = tree{"users": users, "default_permissions": v.get("basic.defaultPermissions")}
	} else if token := v.text("token"); token != "" {
		settings["authorization"] = tree{"token": token}
	}
	return settings
}
