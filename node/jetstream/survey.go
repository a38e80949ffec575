package jetstream

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"shoal/streams"
	"shoal/streams/api"
)

// surveyTimeout limits the wait for a node that gives signs of life but does not answer.
const surveyTimeout = 2 * time.Second

// survey asks a node about an account, and about some of its streams.
type survey struct {
	Account string   `json:"account"`
	Streams []string `json:"streams,omitempty"`
}

type surveyAnswer struct {
	Consumers int               `json:"consumers"` // of all streams that the node leads
	API       api.APIStats      `json:"api"`
	Streams   []*api.StreamInfo `json:"streams,omitempty"`
}

// survey asks each node about the listed streams. It leaves out the nodes that do not answer.
func (c *clustered) survey(a *account, nodes map[streams.NodeID][]string) []surveyAnswer {
	ctx, cancel := c.timeout(surveyTimeout)
	defer cancel()
	var asking sync.WaitGroup
	answers := make([]surveyAnswer, len(nodes))
	for i, node := range slices.Collect(maps.Keys(nodes)) {
		question, isResponsive := survey{a.name, nodes[node]}, func() bool { return c.wasHeard(node, suspectTimeout) }
		asking.Go(func() {
			if node == c.cluster.ID() {
				answers[i] = c.describe(ctx, question)
			} else if c.wasHeard(node, silenceTimeout) {
				body, _ := json.Marshal(question) // strings cannot fail
				if body, err := c.callWhile(ctx, node, methodSurvey, body, isResponsive); err != nil || json.Unmarshal(body, &answers[i]) != nil {
					answers[i] = surveyAnswer{}
				}
			}
		})
	}
	asking.Wait()
	return answers
}

func (c *clustered) answerSurvey(ctx context.Context, _ streams.NodeID, body []byte) ([]byte, error) {
	var question survey
	if err := json.Unmarshal(body, &question); err != nil {
		return nil, fmt.Errorf("read a survey of streams: %w", err)
	}
	return json.Marshal(c.describe(ctx, question))
}

func (c *clustered) describe(ctx context.Context, question survey) (answer surveyAnswer) {
	a := c.account(question.Account)
	if a == nil {
		return answer
	}
	own := a.info()
	answer.Consumers, answer.API = own.Consumers, own.API
	isCurrent := make(map[*streams.Replica]bool)
	for _, name := range question.Streams {
		st := c.local(a, name)
		if st == nil {
			continue
		}
		if _, ok := isCurrent[st.Replica()]; !ok {
			isCurrent[st.Replica()] = c.syncReplica(ctx, st.Replica())
		}
		if isCurrent[st.Replica()] {
			answer.Streams = append(answer.Streams, st.listEntry())
		}
	}
	return answer
}

func (c *clustered) accountInfo(r *request) (any, *api.Error) {
	if err := c.syncCatalog(); err != nil {
		return nil, err
	}
	ctx, cancel := c.timeout(surveyTimeout)
	defer cancel()
	a := r.account
	info, nodes := a.infoWith(c.cluster.Usage(ctx, a.name)), make(map[streams.NodeID][]string)
	info.Streams, info.API.Level = len(c.configs(a.name)), api.Level
	for _, node := range c.cluster.Online() {
		nodes[node] = nil
	}
	for _, answer := range c.survey(a, nodes) {
		info.Consumers += answer.Consumers
		info.API.Total += answer.API.Total
		info.API.Errors += answer.API.Errors
	}
	return info, nil
}

// selectNames returns the names in the page of streams that the body asks for.
func (c *clustered) selectNames(r *request, limit int) (names []string, _ api.Page, _ *api.Error) {
	if err := c.syncCatalog(); err != nil {
		return nil, api.Page{}, err
	}
	list, p, err := selectStreams(r, c.configs(r.account.name), func(s *api.StreamConfig) *api.StreamConfig { return s }, limit)
	for _, config := range list {
		names = append(names, config.Name)
	}
	return names, p, err
}

func (c *clustered) streamNames(r *request) (any, *api.Error) {
	names, p, err := c.selectNames(r, maxNames)
	return streamPage[string]{p, names}, err
}

func (c *clustered) listStreams(r *request) (any, *api.Error) {
	names, p, err := c.selectNames(r, maxInfos)
	a, nodes, infos := r.account, make(map[streams.NodeID][]string), make(map[string]*api.StreamInfo)
	for _, name := range names {
		node := cmp.Or(c.cluster.Leader(a.name, name), c.cluster.ID()) // a local replica waits out a short election
		nodes[node] = append(nodes[node], name)
	}
	for _, answer := range c.survey(a, nodes) {
		for _, info := range answer.Streams {
			if info != nil {
				infos[info.Config.Name] = info
			}
		}
	}
	result := struct {
		streamPage[*api.StreamInfo]
		Missing []string          `json:"missing,omitempty"`
		Offline map[string]string `json:"offline,omitempty"`
	}{streamPage[*api.StreamInfo]{p, []*api.StreamInfo{}}, nil, make(map[string]string)}
	for _, name := range names {
		if info := infos[name]; info != nil {
			result.Streams = append(result.Streams, info)
		} else if result.Missing = append(result.Missing, name); c.cluster.IsOffline(a.name, name) {
			result.Offline[name] = "no node that stores it is online"
		}
	}
	return result, err
}
