// Opens the same watch on both clusters, and compares what they send.

package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"
)

// What one server tells a watch.
type feed struct {
	mutex  sync.Mutex
	events []*clientv3.Event
	last   int64  // the revision of the last event
	end    string // how it ended by itself
	wrong  string
	cancel context.CancelFunc
}

// A watch is open on both servers.
type watch struct {
	text            string
	key             []byte
	start           int64
	noPut, noDelete bool
	feeds           [2]*feed
}

func (f *feed) take(response clientv3.WatchResponse, start int64) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	for i, event := range response.Events {
		shift(event, -start)
		if event.Kv.ModRevision < f.last || i == 0 && event.Kv.ModRevision == f.last {
			f.wrong = fmt.Sprintf("revision %d comes after %d, or in parts", event.Kv.ModRevision, f.last)
		}
		f.last = event.Kv.ModRevision
	}
	f.events = append(f.events, response.Events...)
	if err := response.Err(); err != nil {
		f.end = fmt.Sprintf("%v, compacted %d", err, max(response.CompactRevision-start, 0))
	}
}

func (f *feed) finish(how string) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.end = how
}

func (f *feed) has(revision int64) bool {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	return f.end != "" || f.last >= revision
}

func optionsOf(create *pb.WatchCreateRequest) []clientv3.OpOption {
	options := []clientv3.OpOption{clientv3.WithRev(create.StartRevision)}
	if len(create.RangeEnd) > 0 {
		options = append(options, clientv3.WithRange(string(create.RangeEnd)))
	}
	if create.PrevKv {
		options = append(options, clientv3.WithPrevKV())
	}
	if slices.Contains(create.Filters, pb.WatchCreateRequest_NOPUT) {
		options = append(options, clientv3.WithFilterPut())
	}
	if slices.Contains(create.Filters, pb.WatchCreateRequest_NODELETE) {
		options = append(options, clientv3.WithFilterDelete())
	}
	return options
}

func (s *server) watch(create *pb.WatchCreateRequest) *feed {
	ctx, cancel := context.WithCancel(context.Background())
	result, base := &feed{cancel: cancel}, s.start
	create = proto.CloneOf(create)
	if create.StartRevision > 0 {
		create.StartRevision += base
	}
	if gateway := s.session().gateway; gateway != nil {
		gateway.watch(ctx, create, result, base)
		return result
	}
	responses := s.session().client.Watch(ctx, string(create.Key), optionsOf(create)...)
	go func() {
		for response := range responses {
			result.take(response, base)
		}
	}()
	return result
}

func (r *round) openWatch() {
	key := []byte(r.keys[r.Intn(keysMax)])
	end := r.end(key)
	w := &watch{key: key, start: r.sometimesPast(60)}
	create := &pb.WatchCreateRequest{Key: key, RangeEnd: end, StartRevision: w.start, PrevKv: r.one(50)}
	switch r.Intn(6) {
	case 0:
		w.noPut, create.Filters = true, append(create.Filters, pb.WatchCreateRequest_NOPUT)
	case 1:
		w.noDelete, create.Filters = true, append(create.Filters, pb.WatchCreateRequest_NODELETE)
	}
	r.drawUser()
	defer r.setUser(root)
	adapt(create, r.servers[0].user)
	w.text = fmt.Sprintf("watch %q to %q from %d, no puts %v, no deletes %v", key, end, w.start, w.noPut, w.noDelete)
	for i, s := range r.servers {
		w.feeds[i] = s.watch(create)
	}
	r.watches = append(r.watches, w)
	r.watched++
}

// settle changes the watched key, so that both servers have something to tell, and waits until they have told it.
func (r *round) settle(w *watch) {
	told := int64(0)
	for told < w.start || told == 0 {
		r.ask(&pb.PutRequest{Key: w.key})
		if told = r.revision; !w.noPut && told >= w.start {
			break
		}
		r.ask(&pb.DeleteRangeRequest{Key: w.key})
		told = r.revision
		if w.noDelete {
			told = 0
		}
	}
	deadline := time.Now().Add(time.Minute)
	for i, f := range w.feeds {
		for !f.has(told) {
			if time.Now().After(deadline) {
				r.differs(w.text, fmt.Sprintf("%s has not told of revision %d; %d %q, %d %q", r.servers[i].name, told, w.feeds[0].last, w.feeds[0].end, w.feeds[1].last, w.feeds[1].end))
				return
			}
			time.Sleep(time.Millisecond)
		}
	}
	r.compareFeeds(w)
}

func (r *round) compareFeeds(w *watch) {
	a, b := w.feeds[0], w.feeds[1]
	a.mutex.Lock()
	defer a.mutex.Unlock()
	b.mutex.Lock()
	defer b.mutex.Unlock()
	r.events += len(a.events)
	found := eventDifference(a.events, b.events)
	if a.end != b.end {
		found = fmt.Sprintf("end: %q, %q", a.end, b.end)
	}
	if found += a.wrong + b.wrong; found != "" {
		r.differs(w.text, found)
	}
	a.events, b.events, a.wrong, b.wrong = nil, nil, "", ""
}

func (r *round) closeWatch(index int) {
	w := r.watches[index]
	r.settle(w)
	for _, f := range w.feeds {
		f.cancel()
	}
	r.watches = append(r.watches[:index], r.watches[index+1:]...)
}
