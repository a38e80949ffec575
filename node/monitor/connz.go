package monitor

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"shoal/node"
)

// defaultLimit is the default page size of a list.
const defaultLimit = 1024

// ConnzOptions are the parameters of /connz.
type ConnzOptions struct {
	// Sort is one of [node.ConnectionOrders]. The default is the connection ID.
	Sort string `json:"sort"`
	// Auth includes users and accounts.
	Auth bool `json:"auth"`
	// Subscriptions includes the subscribed subjects. SubscriptionsDetail includes full subscription records.
	Subscriptions       bool `json:"subscriptions"`
	SubscriptionsDetail bool `json:"subscriptions_detail"`
	// Offset and Limit select a page. A Limit below 1 means 1024.
	Offset int `json:"offset"`
	Limit  int `json:"limit"`
	// CID, if not 0, selects a single connection by ID.
	CID   uint64               `json:"cid"`
	State node.ConnectionState `json:"state"`
	// User, Account and Subject filter the connections; see [node.ConnectionQuery].
	User    string `json:"user"`
	Account string `json:"acc"`
	Subject string `json:"filter_subject"`
	// MQTT filters by MQTT client ID. It matches no connection.
	MQTT string `json:"mqtt_client"`
}

// Connz is the response of /connz.
type Connz struct {
	header
	NumConnections int          `json:"num_connections"`
	Total          int          `json:"total"`
	Offset         int          `json:"offset"`
	Limit          int          `json:"limit"`
	Connections    []Connection `json:"connections"`
}

// Connection describes a client.
type Connection struct {
	ID            uint64        `json:"cid"`
	Kind          string        `json:"kind"`
	Type          string        `json:"type"`
	IP            string        `json:"ip"`
	Port          int           `json:"port"`
	Start         time.Time     `json:"start"`
	LastActivity  time.Time     `json:"last_activity"`
	Stop          *time.Time    `json:"stop,omitempty"`
	Reason        string        `json:"reason,omitempty"`
	RTT           string        `json:"rtt,omitempty"`
	Uptime        string        `json:"uptime"`
	Idle          string        `json:"idle"`
	Pending       int           `json:"pending_bytes"`
	InMsgs        uint64        `json:"in_msgs"`
	OutMsgs       uint64        `json:"out_msgs"`
	InBytes       uint64        `json:"in_bytes"`
	OutBytes      uint64        `json:"out_bytes"`
	Stalls        uint64        `json:"stalls,omitempty"`
	Subscriptions int           `json:"subscriptions"`
	Name          string        `json:"name,omitempty"`
	Lang          string        `json:"lang,omitempty"`
	Version       string        `json:"version,omitempty"`
	TLSVersion    string        `json:"tls_version,omitempty"`
	TLSCipher     string        `json:"tls_cipher_suite,omitempty"`
	Certificates  []Certificate `json:"tls_peer_certs,omitempty"`
	TLSFirst      bool          `json:"tls_first,omitempty"`
	User          string        `json:"authorized_user,omitempty"`
	Account       string        `json:"account,omitempty"`

	Subjects []string       `json:"subscriptions_list,omitempty"`
	Detail   []Subscription `json:"subscriptions_list_detail,omitempty"`
	NameTag  string         `json:"name_tag,omitempty"` // same as Account; tools expect both
}

// Certificate describes a certificate that a TLS client presented. The hashes are hexadecimal.
type Certificate struct {
	Subject  string `json:"subject,omitempty"`
	KeyHash  string `json:"spki_sha256,omitempty"` // hash of the public key
	CertHash string `json:"cert_sha256,omitempty"`
}

// Connz describes clients.
func (m *Monitor) Connz(o ConnzOptions) (Connz, error) {
	switch orders := node.ConnectionOrders(); {
	case o.Sort != "" && !slices.Contains(orders, o.Sort):
		return Connz{}, fmt.Errorf("sort: %.40q is not one of %s", o.Sort, join(orders))
	case (o.Sort == "stop" || o.Sort == "reason") && o.State != node.ConnectionClosed:
		return Connz{}, fmt.Errorf("sort: %s is only for closed connections, use state=closed", o.Sort)
	case o.Subject != "" && o.Subject != ">" && o.Account == "":
		return Connz{}, errors.New("filter_subject: needs acc as well, because each account has its own subjects")
	}
	z := Connz{header: m.header(), Offset: max(o.Offset, 0), Limit: o.Limit, Connections: []Connection{}}
	if z.Limit <= 0 {
		z.Limit = defaultLimit
	}
	if o.CID != 0 {
		z.Limit = 1
	}
	if o.MQTT != "" {
		return z, nil
	}
	q := node.ConnectionQuery{
		State:      o.State,
		Sort:       o.Sort,
		Offset:     z.Offset,
		Limit:      z.Limit,
		ID:         o.CID,
		User:       o.User,
		Account:    o.Account,
		Subscribed: o.Subscriptions || o.SubscriptionsDetail,
	}
	if o.Subject != ">" {
		q.Subject = o.Subject
	}
	page, total := m.source.Node().Connections(q)
	z.NumConnections, z.Total = len(page), total
	z.Connections = make([]Connection, len(page))
	for i := range page {
		z.Connections[i] = describeConnection(&page[i], &o, z.Now)
	}
	return z, nil
}

func describeConnection(c *node.Connection, o *ConnzOptions, now time.Time) Connection {
	v := Connection{
		ID:            c.ID,
		Kind:          "Client",
		Type:          "nats",
		IP:            c.IP,
		Port:          c.Port,
		Start:         c.Start.UTC(),
		LastActivity:  c.LastActivity.UTC(),
		Reason:        c.Reason,
		RTT:           formatRTT(c.RTT),
		Pending:       c.Pending,
		InMsgs:        c.InMsgs,
		OutMsgs:       c.OutMsgs,
		InBytes:       c.InBytes,
		OutBytes:      c.OutBytes,
		Stalls:        c.Stalls,
		Subscriptions: c.Subscriptions,
		Name:          c.Name,
		Lang:          c.Lang,
		Version:       c.Version,
	}
	if c.WebSocket {
		v.Type = "websocket"
	}
	if !c.Stop.IsZero() {
		now = c.Stop.UTC()
		v.Stop = &now
	}
	v.Uptime, v.Idle = formatUptime(now.Sub(c.Start)), formatUptime(now.Sub(c.LastActivity))
	if c.TLSVersion != 0 {
		v.TLSVersion = strings.TrimPrefix(tls.VersionName(c.TLSVersion), "TLS ")
		v.TLSCipher, v.TLSFirst = tls.CipherSuiteName(c.TLSCipher), c.TLSFirst
	}
	if o.Auth {
		for _, cert := range c.Certificates {
			key, whole := sha256.Sum256(cert.RawSubjectPublicKeyInfo), sha256.Sum256(cert.Raw)
			v.Certificates = append(v.Certificates, Certificate{
				cert.Subject.String(), hex.EncodeToString(key[:]), hex.EncodeToString(whole[:]),
			})
		}
		v.User = c.User
		if c.Account != node.GlobalAccount {
			v.Account, v.NameTag = c.Account, c.Account
		}
	}
	v.Subjects, v.Detail = describeSubscriptions(c.Subscribed, o.SubscriptionsDetail)
	return v
}

// formatRTT formats a round-trip time. It returns "" if none was measured.
func formatRTT(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}
