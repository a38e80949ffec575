package journal

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shoal/streams/disk"
	"shoal/streams/disk/disktest"
)

var (
	histories = flag.Uint64("histories", 40, "number of simulated histories")
	firstSeed = flag.Uint64("seed", 1, "seed of the first simulated history")
)

// faultSeeds lists a history for each fault that the simulation has found. They always run. Planted
// faults were put into the code on purpose. A change in the use of random numbers changes the histories.
var faultSeeds = map[string]uint64{
	"planted: the number of a torn write is used again": 9,
	"planted: a write after a missing write is ignored": 24,
	"planted: the last write in the head is ignored":    3,
	"planted: a wrong checksum is taken for the end":    20,
	"planted: an unfinished batch joins the next":       6,
}

func TestSimulation(t *testing.T) {
	seeds := slices.Sorted(maps.Values(faultSeeds))
	for i := range *histories {
		seeds = append(seeds, *firstSeed+i)
	}
	events := map[string]int{}
	for _, seed := range seeds {
		if err := simulate(seed, "", events); err != nil {
			t.Fatalf("%v\nrepeat with -run 'Simulation$' -histories 1 -seed %d", err, seed)
		}
	}
	t.Logf("%d histories: %v", len(seeds), events)
}

func TestSimulationFailsWithoutASync(t *testing.T) {
	// These are all syncs of the package. The search for a failing history starts at the seed.
	for site, seed := range map[string]uint64{
		"writePages Sync":    1,
		"writeHead Sync":     1,
		"createFile Sync":    1,
		"createFile SyncDir": 1,
		"load Sync":          23,
		"load SyncDir":       117,
	} {
		t.Run(site, func(t *testing.T) {
			for i := range uint64(1000) {
				if err := simulate(seed+i, site, map[string]int{}); err != nil {
					t.Logf("seed %d: %v", seed+i, err)
					must(t, simulate(seed+i, "", map[string]int{}))
					return
				}
			}
			t.Error("no history fails")
		})
	}
}

const simulatedGroups = 2

// history is the life of one journal: work and crashes, which must cost nothing that was acknowledged
// and raise no alarm, and then one case of damage, which must be reported or cost nothing.
type history struct {
	*rand.Rand
	disk    *disktest.Disk
	opts    Options
	journal *Journal
	events  map[string]int
	noise   []byte // the source of data
	faulty  bool   // a crash or a failed sync is due

	stored    [simulatedGroups][]Record // acknowledged, or seen after a restart
	released  [simulatedGroups]uint64
	uncertain []Record // the batch that a crash has interrupted
}

func simulate(seed uint64, dropped string, events map[string]int) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	h := history{Rand: rand.New(rand.NewPCG(seed, 1)), disk: disktest.New(seed), events: events, noise: make([]byte, 8*pageSize)}
	rand.NewChaCha8([32]byte{}).Read(h.noise)
	h.opts.SegmentSize = int64(2+h.IntN(10)) * pageSize
	h.disk.DropSyncs(dropped)
	h.restart()
	for range 10 + h.IntN(60) {
		if err := h.step(); err != nil {
			require(h.faulty, "error without a fault: %v", err)
			h.restart()
		}
	}
	h.restart()
	h.damage()
	return nil
}

func require(ok bool, format string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(format, args...))
	}
}

func (h *history) step() error {
	group := uint16(h.IntN(simulatedGroups))
	count := uint64(len(h.stored[group]))
	switch n := h.IntN(100); {
	case n < 40:
		return h.append(h.IntN(2) == 0)
	case n < 60:
		h.released[group] = max(h.released[group], count-min(count, h.Uint64N(4)))
		return h.journal.Release(group, h.released[group])
	case n < 66:
		from := h.released[group] + h.Uint64N(count-h.released[group]+1)
		to := from + h.Uint64N(count-from+1)
		got, err := h.journal.Read(group, from, to)
		require(err != nil || equal(got, h.stored[group][from:to]), "Read returns wrong records")
		return err
	case n < 70:
		return h.journal.Trim(h.Int64N(4 * pageSize))
	case n < 73:
		h.disk.SetCapacity(h.disk.Used() + h.Int64N(8*pageSize))
	case n < 78:
		h.disk.SetCapacity(-1)
	case n < 82:
		h.tearWrites()
	case n < 92:
		h.disk.FailAfter(h.IntN(10))
		h.faulty = true
	case n < 94:
		h.disk.FailSync()
		h.faulty = true
	case n < 96:
		if err := h.journal.Close(); err != nil {
			return err
		}
		fallthrough
	default:
		h.restart()
	}
	return nil
}

func (h *history) append(reserve bool) error {
	var batch []Record
	var added [simulatedGroups]int
	var total int64
	for range 1 + h.IntN(3) {
		group := h.IntN(simulatedGroups)
		// Some sizes put the end of a record or of its header at the end of a page.
		size := []int{0, h.IntN(200), pagePayload - recordHeader, pagePayload - h.IntN(60), h.IntN(4 * pageSize)}[h.IntN(5)]
		batch = append(batch, Record{
			Group: uint16(group), Kind: uint8(h.Uint32()), Index: uint64(len(h.stored[group]) + added[group]),
			Term: h.Uint64(), Data: h.noise[h.IntN(4*pageSize):][:size],
		})
		added[group]++
		total += int64(size)
	}
	if reserve = reserve && h.journal.Reserve(total) == nil; reserve && h.IntN(10) == 0 {
		h.disk.SetCapacity(0)
	}
	switch err := h.journal.Append(batch); {
	case disk.IsFull(err):
		require(!reserve, "the disk is full after Reserve")
		h.events["full"]++
	case err != nil:
		h.uncertain = batch
		return err
	default:
		h.store(batch)
		h.events["acknowledged"]++
	}
	return nil
}

// tearWrites cuts the power between write and sync several times, so that the remains of different
// writes mix in one place.
func (h *history) tearWrites() {
	for range 4 {
		h.journal.Reserve(6 * pageSize)
		h.disk.FailAfter(1)
		h.append(false)
		h.disk.PowerCut()
		h.restart()
	}
}

func (h *history) store(batch []Record) {
	for _, r := range batch {
		h.stored[r.Group] = append(h.stored[r.Group], r)
	}
}

// restart crashes until the journal opens without a further fault.
func (h *history) restart() {
	for {
		[]func(){h.disk.Kill, h.disk.PowerCut}[h.IntN(2)]()
		h.events["crashes"]++
		if h.faulty = h.IntN(4) == 0; h.faulty {
			h.disk.FailAfter(h.IntN(10))
		}
		err := h.open()
		require(err == nil || h.faulty && errors.Is(err, disktest.ErrCrashed), "false alarm: %v", err)
		if !h.faulty {
			return
		}
	}
}

// open opens the journal and checks its records.
func (h *history) open() error {
	j, err := Open(h.disk.FS(), h.opts)
	if err != nil {
		return err
	}
	require(h.journal == nil || h.journal.ID() == j.ID(), "the ID has changed")
	var got [simulatedGroups][]Record
	for group := range got {
		got[group] = j.Recovered(uint16(group))
	}
	if u := h.uncertain; u != nil && slices.ContainsFunc(got[u[0].Group], func(r Record) bool { return r.Term == u[0].Term }) {
		h.store(u)
	}
	for group, want := range h.stored {
		skipped := len(want) - len(got[group])
		require(skipped >= 0 && skipped <= int(h.released[group]) && equal(got[group], want[skipped:]),
			"group %d: recovered %d records, want all from %d to %d", group, len(got[group]), h.released[group], len(want))
	}
	h.journal, h.uncertain = j, nil
	return nil
}

func (h *history) damage() {
	h.disk.SetCapacity(-1)
	old := image(h.disk)
	for group, below := range h.released {
		require(h.journal.Release(uint16(group), below) == nil && h.append(false) == nil, "error without a fault")
	}
	files := image(h.disk)
	name := slices.Sorted(maps.Keys(files))[h.IntN(len(files))]
	at := h.IntN(len(files[name]) / pageSize)

	kind := []string{"flipped bit", "zeroed page", "torn page", "forgotten page", "forgotten file", "cut file", "missing file"}[h.IntN(7)]
	// Nothing can show that a disk has forgotten its very last writes, so something must follow them.
	if kind == "forgotten page" && h.IntN(2) == 0 {
		require(h.append(false) == nil, "error without a fault")
	} else if strings.HasPrefix(kind, "forgotten") {
		h.journal.Close()
	}
	h.disk.PowerCut()
	data := h.disk.Bytes(name)
	switch page := pageOf(data, at); {
	case kind == "flipped bit":
		page[h.IntN(pageSize)] ^= 1 << h.IntN(8)
	case kind == "zeroed page":
		clear(page)
	case kind == "cut file":
		data = data[:h.IntN(len(data)/1024)*1024]
	case old[name] == nil:
	case kind == "torn page":
		copy(page[:512*(1+h.IntN(7))], pageOf(old[name], at))
		if bytes.Equal(page, pageOf(old[name], at)) {
			return
		}
	case kind == "forgotten page" && bytes.Equal(page, pageOf(files[name], at)):
		copy(page, pageOf(old[name], at))
	case kind == "forgotten file":
		data = old[name]
	}
	h.disk.Put(name, data)
	if kind == "missing file" {
		h.disk.FS().Remove(name)
	}

	before := image(h.disk)
	if err := h.open(); err != nil {
		require(errors.Is(err, disk.ErrDamaged), "%s: %v", kind, err)
		require(strings.HasPrefix(kind, "forgotten") || strings.Contains(err.Error(), name+" "), "%s in %s: %v", kind, name, err)
		require(maps.EqualFunc(before, image(h.disk), bytes.Equal), "%s: Open has changed a damaged journal", kind)
		h.events["reported "+kind]++
	}
}
