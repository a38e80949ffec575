// Package secrets reads and writes passwords, gossip keys and invitations without exposing them to other users.
//
//	args := secrets.HideInArgs(os.Args)
//	password, err := secrets.ReadFile(path, "the cluster password", log)
//	keys, err := secrets.ParseKeys(text)
//	invitation, err := secrets.ParseInvitation(token)
//
// Start with file.go.
package secrets
