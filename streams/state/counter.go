package state

import (
	"encoding/json"
	"math/big"
	"strings"

	"shoal/streams/api"
)

// maxCounterDigits bounds the time to parse a number, during which all streams wait.
const maxCounterDigits = 1024

func parseNumber(text string) (*big.Int, bool) {
	if len(text) > maxCounterDigits {
		return nil, false
	}
	return new(big.Int).SetString(text, 10)
}

func parseCounter(payload []byte) (*big.Int, bool) {
	var counter struct {
		Val string `json:"val"`
	}
	if json.Unmarshal(payload, &counter) != nil {
		return nil, false
	}
	return parseNumber(counter.Val)
}

func (st *Stream) checkCounter(m *message, h *headers) *api.Error {
	if h.incr == nil {
		if st.Config.AllowMsgCounter {
			return api.CodeCounterMissing.Err()
		}
		return nil
	}
	switch _, ok := parseNumber(string(h.incr)); {
	case !ok:
		return api.CodeCounterInvalid.Err()
	case !st.Config.AllowMsgCounter:
		return api.CodeCounterDisabled.Err()
	case len(m.payload()) > 0:
		return api.CodeCounterPayload.Err()
	case h.rollup != nil || h.stream != nil || h.lastSeq != nil || h.subjectSeq != nil || h.subject != nil || h.lastID != nil:
		return api.CodeCounterInvalid.Err()
	}
	return nil
}

// increment makes the counter's new value the payload of m.
func (st *Stream) increment(m *message, h *headers, view *batchView) *api.Error {
	incr, ok := parseNumber(string(h.incr))
	if !ok {
		return api.CodeCounterMissing.Err()
	}
	out, size := st.state.out, len(m.data)
	if out.Generated >= maxGenerated {
		return api.CodeTooManyRequests.Err()
	}
	prev := Msg{Payload: []byte(`{"val":"0"}`)}
	if last := view.subjects[string(m.subject)].last; last != nil {
		prev.setData(last.data, last.headerSize)
	} else if seq := st.subjects.get(m.subject).last; seq != 0 {
		prev = st.content(seq)
	}
	value, ok := parseCounter(prev.Payload)
	sources := api.Header(prev.Header, api.HeaderCounterSources)
	if fields := strings.Split(string(h.source), " "); ok && h.source != nil {
		subject := string(m.subject)
		if len(fields) > 4 {
			subject = fields[4]
		}
		if incr, sources, ok = sourcedIncrement(sources, fields[0], subject, m.payload()); ok {
			m.setHeader(api.HeaderIncr, incr.String())
		}
	}
	if !ok {
		return api.CodeCounterBroken.Err()
	}
	if len(sources) > 0 {
		m.setHeader(api.HeaderCounterSources, string(sources))
	}
	if m.value = value.Add(value, incr).String(); len(m.value) > maxCounterDigits {
		return api.CodeCounterBroken.Err()
	}
	m.setContent(m.header(), []byte(`{"val":"`+m.value+`"}`))
	out.Generated += max(len(m.data)-size, 0)
	return nil
}

// sourcedIncrement returns how much a counter in another stream has changed, and the updated list of the
// sources' values. Comparing values keeps the sum right when the source has dropped messages.
func sourcedIncrement(list []byte, stream, subject string, payload []byte) (incr *big.Int, updated []byte, ok bool) {
	var sources map[string]map[string]string
	value, ok := parseCounter(payload)
	if !ok || len(list) > 0 && json.Unmarshal(list, &sources) != nil {
		return nil, nil, false
	}
	if sources == nil {
		sources = map[string]map[string]string{}
	}
	if sources[stream] == nil {
		sources[stream] = map[string]string{}
	}
	old, known := parseNumber(sources[stream][subject])
	sources[stream][subject] = value.String()
	if known {
		value.Sub(value, old)
	}
	updated, err := json.Marshal(sources)
	return value, updated, err == nil
}
