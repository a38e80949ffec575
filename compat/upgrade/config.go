package main

import "fmt"

// password belongs to the cluster and to all users. It must not appear in the state.
const password = "never-in-the-state"

// accounts is the configuration that all servers share. The timeouts outlast an upgrade that hangs.
const accounts = `
write_deadline: "5m"
authorization { timeout: 300 }
system_account: SYS
accounts {
  SYS { users: [{user: system, password: "` + password + `"}] }
  APP {
    users: [
      {user: app, password: "` + password + `"}
      {user: limited, password: "` + password + `", permissions: {publish: "rights.>", subscribe: {deny: "rights.hidden"}}}
    ]
    exports: [{stream: "flow.>"}]
    imports: [{service: {account: SERVICE, subject: "service.>"}}]
  }
  SERVICE {
    users: [{user: service, password: "` + password + `", permissions: {publish: {deny: ">"}, allow_responses: {max: 1, expires: "5m"}}}]
    exports: [{service: "service.>", response_threshold: "5m"}]
    imports: [{stream: {account: APP, subject: "flow.>"}, prefix: "imported"}]
  }
}
`

// routes selects the kind of routes between the servers.
type routes struct{ pool, tls, compressed bool }

// config returns the cluster block of a server that listens on port and dials seed, unless that is empty.
func (r routes) config(tlsBlock, port, seed string) string {
	text := fmt.Sprintf("cluster {\nname: upgrades\nlisten: \"127.0.0.1:%s\"\nauthorization { user: route, password: %q, timeout: 60 }\n", port, password)
	if seed != "" {
		text += fmt.Sprintf("routes: [\"nats://route:%s@127.0.0.1:%s\"]\n", password, seed)
	}
	if r.pool {
		text += "pool_size: 3\n"
	}
	if r.tls {
		text += tlsBlock
	}
	if r.compressed {
		text += "compression: s2_fast\n"
	}
	return text + "}\n"
}
