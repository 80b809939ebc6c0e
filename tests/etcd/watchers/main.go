// Watches a prefix many times while keys are put there: each watcher has to hear of every put once, in the order of the
// revisions. Then it measures what watchers cost those who write: idle ones, and stuck ones, which never take what they
// are sent.
//
//	watchers -endpoints HOST:PORT,.. [-watchers 1000] [-events 10000] [-rounds 5]
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	connections = 20 // that the watchers share
	writers     = 16
	putsInRound = 4000
)

func must[T any](result T, err error) T {
	if err != nil {
		fmt.Fprintln(os.Stderr, "watchers:", err)
		os.Exit(2)
	}
	return result
}

func connect(endpoints string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: strings.Split(endpoints, ","), Logger: zap.NewNop()}))
}

// put writes count keys below prefix by all writers, and returns the revisions and how long each put took, both sorted.
func put(client *clientv3.Client, prefix string, count int) ([]int64, []time.Duration) {
	revisions, took := make([]int64, count), make([]time.Duration, count)
	var all sync.WaitGroup
	for writer := range writers {
		all.Go(func() {
			for i := writer; i < count; i += writers {
				start := time.Now()
				answer := must(client.Put(context.Background(), fmt.Sprintf("%s%d", prefix, i%500), "value"))
				revisions[i], took[i] = answer.Header.Revision, time.Since(start)
			}
		})
	}
	all.Wait()
	slices.Sort(revisions)
	slices.Sort(took)
	return revisions, took
}

// ---- what watchers hear ----

// heard returns the revisions of the first count events of a watch, in their order.
func heard(watch clientv3.WatchChan, count int) []int64 {
	revisions := make([]int64, 0, count)
	for answer := range watch {
		if answer.Err() != nil {
			break
		}
		for _, event := range answer.Events {
			revisions = append(revisions, event.Kv.ModRevision)
		}
		if len(revisions) >= count {
			break
		}
	}
	return revisions
}

// watchAll returns how many of the watchers heard something else than each event once, in order.
func watchAll(endpoints string, watchers, events int) int {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var all sync.WaitGroup
	results := make([][]int64, watchers)
	clients := make([]*clientv3.Client, connections)
	for i := range clients {
		clients[i] = connect(endpoints)
		defer clients[i].Close()
	}
	for i := range watchers {
		watch := clients[i%connections].Watch(ctx, "watched/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		// The first response says that the watch exists, so it cannot miss a put.
		<-watch
		all.Go(func() { results[i] = heard(watch, events) })
	}
	revisions, _ := put(clients[0], "watched/", events)
	all.Wait()
	wrong := 0
	for _, result := range results {
		if !slices.Equal(result, revisions) {
			wrong++
		}
	}
	return wrong
}

// ---- what watchers cost ----

// stuckWatches begins watches whose streams are never read from.
func stuckWatches(ctx context.Context, endpoints string, count int) {
	for range count {
		client := connect(endpoints)
		context.AfterFunc(ctx, func() { client.Close() })
		stream := must(pb.NewWatchClient(client.ActiveConnection()).Watch(ctx))
		create := &pb.WatchCreateRequest{Key: []byte("measured/"), RangeEnd: []byte("measured0")}
		if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
			fmt.Fprintln(os.Stderr, "watchers:", err)
			os.Exit(2)
		}
	}
}

func idleWatches(ctx context.Context, endpoints string, count int) {
	client := connect(endpoints)
	context.AfterFunc(ctx, func() { client.Close() })
	for i := range count {
		<-client.Watch(ctx, fmt.Sprintf("idle/%d", i), clientv3.WithCreatedNotify())
	}
}

func p99(client *clientv3.Client) time.Duration {
	_, took := put(client, "measured/", putsInRound)
	return took[len(took)*99/100]
}

// ratio compares the p99 of puts with those watchers and without, in turn; the medians of all rounds count.
func ratio(endpoints string, rounds int, begin func(ctx context.Context)) float64 {
	client := connect(endpoints)
	defer client.Close()
	var with, without []time.Duration
	// The first measurement only warms up.
	p99(client)
	for range rounds {
		without = append(without, p99(client))
		ctx, cancel := context.WithCancel(context.Background())
		begin(ctx)
		with = append(with, p99(client))
		cancel()
	}
	slices.Sort(with)
	slices.Sort(without)
	return float64(with[rounds/2]) / float64(without[rounds/2])
}

func main() {
	endpoints := flag.String("endpoints", "", "`addresses` of the members")
	watchers := flag.Int("watchers", 1000, "`number` of watchers")
	events := flag.Int("events", 10000, "`number` of events")
	rounds := flag.Int("rounds", 5, "`number` of measurements of each kind")
	flag.Parse()
	wrong := watchAll(*endpoints, *watchers, *events)
	fmt.Printf("%d watchers, %d events: %d watchers heard something else than each event once, in order\n", *watchers, *events, wrong)
	if *rounds > 0 {
		idle := ratio(*endpoints, *rounds, func(ctx context.Context) { idleWatches(ctx, *endpoints, *watchers) })
		stuck := ratio(*endpoints, *rounds, func(ctx context.Context) { stuckWatches(ctx, *endpoints, *watchers/10) })
		fmt.Printf("p99 of puts: with %d idle watchers %.2f times, with %d stuck ones %.2f times\n", *watchers, idle, *watchers/10, stuck)
	}
	if wrong > 0 {
		os.Exit(1)
	}
}
