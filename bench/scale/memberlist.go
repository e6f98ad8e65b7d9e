// The process of a memberlist fleet: encrypted, and with the defaults for a LAN. Its first argument is the plan as JSON,
// and it prints a line for each phase. phases.ts defines both. The second argument is the factor that stretches all timers.
// Durations are divided by it before they are printed.
package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

// Below the ephemeral ports. Nothing else listens in the namespace.
const firstPort = 10000

var (
	plan struct {
		Peers, SettleSeconds, Seconds, Restarts, LimitSeconds int
		Phases                                                []string
	}
	slowdown  int
	aftermath time.Duration
	secret    = make([]byte, 32)
	members   []*member
	started   int
	// The running members by address, which is also their name.
	running     sync.Map
	falseDeaths atomic.Int64
	// Whether the paths between the sides are cut, and whether deaths across them are excused.
	isCut, isExcused atomic.Bool
)

// A member is its own event delegate, and wraps its transport so that a partition can drop its traffic.
type member struct {
	memberlist.Transport
	list    *memberlist.Memberlist
	address string
	side    atomic.Bool
	listed  atomic.Int64
}

func (m *member) isAcross(address string) bool {
	other, isRunning := running.Load(address)
	return isRunning && other.(*member).side.Load() != m.side.Load()
}

func (m *member) WriteTo(packet []byte, address string) (time.Time, error) {
	if isCut.Load() && m.isAcross(address) {
		return time.Now(), nil
	}
	return m.Transport.WriteTo(packet, address)
}

func (m *member) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	if isCut.Load() && m.isAcross(address) {
		time.Sleep(timeout)
		return nil, errors.New("the path is cut")
	}
	return m.Transport.DialTimeout(address, timeout)
}

func (m *member) NotifyJoin(*memberlist.Node)   { m.listed.Add(1) }
func (m *member) NotifyUpdate(*memberlist.Node) {}

func (m *member) NotifyLeave(node *memberlist.Node) {
	m.listed.Add(-1)
	_, isObserverRunning := running.Load(m.address)
	_, isSubjectRunning := running.Load(node.Name)
	if isObserverRunning && isSubjectRunning && !(isExcused.Load() && m.isAcross(node.Name)) {
		falseDeaths.Add(1)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func add() *member {
	port := firstPort + started
	started++
	silent := log.New(io.Discard, "", 0)
	transport, err := memberlist.NewNetTransport(
		&memberlist.NetTransportConfig{BindAddrs: []string{"127.0.0.1"}, BindPort: port, Logger: silent})
	check(err)
	m := &member{Transport: transport, address: fmt.Sprintf("127.0.0.1:%d", port)}
	config := memberlist.DefaultLANConfig()
	for _, timer := range []*time.Duration{&config.TCPTimeout, &config.PushPullInterval, &config.ProbeTimeout,
		&config.ProbeInterval, &config.GossipInterval, &config.GossipToTheDeadTime} {
		*timer *= time.Duration(slowdown)
	}
	config.Name, config.AdvertiseAddr, config.AdvertisePort = m.address, "127.0.0.1", port
	config.Transport, config.Events, config.SecretKey, config.Logger = m, m, secret, silent
	m.list, err = memberlist.Create(config)
	check(err)
	running.Store(m.address, m)
	members = append(members, m)
	return m
}

// Joins through the three oldest members, as a peer of Hearsay does. memberlist leaves retries to its caller.
func (m *member) join(oldest []*member) {
	var contacts []string
	for _, other := range oldest[:3] {
		if other != m {
			contacts = append(contacts, other.address)
		}
	}
	for {
		if count, _ := m.list.Join(contacts); count > 0 {
			return
		}
		time.Sleep(seconds(1))
	}
}

func remove(victim *member) {
	running.Delete(victim.address)
	var others []*member
	for _, m := range members {
		if m != victim {
			others = append(others, m)
		}
	}
	members = others
}

// The seconds until each member lists as many members as there are, or nil at the plan's limit.
func right() *float64 {
	for since := time.Now(); time.Since(since) < seconds(plan.LimitSeconds); time.Sleep(seconds(1) / 20) {
		isRight := true
		for _, m := range members {
			isRight = isRight && m.listed.Load() == int64(len(members))
		}
		if isRight {
			elapsed := secondsSince(since)
			return &elapsed
		}
	}
	return nil
}

func seconds(count int) time.Duration { return time.Duration(count*slowdown) * time.Second }

func secondsSince(since time.Time) float64 { return time.Since(since).Seconds() / float64(slowdown) }

var phases = map[string]func() *float64{
	"start": func() *float64 {
		for len(members) < plan.Peers {
			add()
		}
		for _, m := range members[1:] {
			go m.join(members)
		}
		defer time.Sleep(aftermath)
		return right()
	},
	"idle": func() *float64 {
		time.Sleep(seconds(plan.Seconds))
		return right()
	},
	"restart": func() *float64 {
		slowest := new(float64)
		for _, old := range members[len(members)-plan.Restarts:] {
			remove(old)
			// A timeout only means that the news has not been sent often enough yet.
			_ = old.list.Leave(seconds(plan.LimitSeconds))
			check(old.list.Shutdown())
			add().join(members)
			if elapsed := right(); elapsed == nil || (slowest != nil && *elapsed > *slowest) {
				slowest = elapsed
			}
			time.Sleep(aftermath / 4)
		}
		return slowest
	},
	"partition": func() *float64 {
		for index, m := range members {
			m.side.Store(index%2 == 0)
		}
		isExcused.Store(true)
		defer isExcused.Store(false)
		isCut.Store(true)
		time.Sleep(seconds(plan.Seconds))
		isCut.Store(false)
		defer time.Sleep(aftermath)
		return right()
	},
	"kill": func() *float64 {
		for index, m := range members {
			if index%3 == 2 {
				remove(m)
				check(m.list.Shutdown())
			}
		}
		defer time.Sleep(aftermath)
		return right()
	},
}

func counters() (cpuMs, bytes float64) {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	devices, err := os.ReadFile("/proc/net/dev")
	check(err)
	bytes, err = strconv.ParseFloat(string(regexp.MustCompile(`lo:\s*(\d+)`).FindSubmatch(devices)[1]), 64)
	check(err)
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e6, bytes
}

func heapBytes() float64 {
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	return float64(memory.HeapAlloc)
}

func main() {
	check(json.Unmarshal([]byte(os.Args[1]), &plan))
	_, err := rand.Read(secret)
	check(err)
	slowdown, err = strconv.Atoi(os.Args[2])
	check(err)
	aftermath = seconds(2)
	emptyHeap := heapBytes()
	for _, phase := range plan.Phases {
		play, isKnown := phases[phase]
		if !isKnown {
			continue
		}
		if phase == "idle" {
			time.Sleep(seconds(plan.SettleSeconds))
		}
		since, deathsBefore := time.Now(), falseDeaths.Load()
		cpuBefore, bytesBefore := counters()
		rightSeconds := play()
		cpuMs, bytes := counters()
		count := float64(len(members))
		check(json.NewEncoder(os.Stdout).Encode(map[string]any{
			"phase":        phase,
			"seconds":      secondsSince(since),
			"rightSeconds": rightSeconds,
			"cpuMs":        (cpuMs - cpuBefore) / count,
			"bytes":        (bytes - bytesBefore) / count,
			"connections":  0,
			"heapBytes":    (heapBytes() - emptyHeap) / count,
			"falseDeaths":  falseDeaths.Load() - deathsBefore,
			"deliveries":   0,
			"lost":         0,
		}))
	}
}
