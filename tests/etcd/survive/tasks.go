// The jobs that a client does while the cluster loses its leaders. Each checks its own results.

package main

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// Each put that was answered is told of by the watch, at its revision, and no put is told of twice.
func putsAndWatch(ctx context.Context, client *clientv3.Client) string {
	seen := map[string]int64{}
	answered := map[string]int64{}
	start := get(client, "/puts/").Header.Revision + 1
	watching, stop := context.WithCancel(context.Background())
	defer stop()
	events := client.Watch(watching, "/puts/", clientv3.WithPrefix(), clientv3.WithRev(start))
	last, unknown := "", 0
	for number := 0; ctx.Err() == nil || last == ""; number++ {
		key := fmt.Sprintf("/puts/%d", number)
		response, err := call(func(ctx context.Context) (*clientv3.PutResponse, error) { return client.Put(ctx, key, "") })
		if err != nil {
			unknown++
			continue
		}
		answered[key] = response.Header.Revision
		if ctx.Err() != nil {
			last = key
		}
	}
	for response := range events {
		for _, event := range response.Events {
			key := string(event.Kv.Key)
			if seen[key] != 0 {
				wrong("%s was told of twice", key)
			}
			seen[key] = event.Kv.ModRevision
		}
		if seen[last] != 0 {
			break
		}
	}
	for key, revision := range answered {
		if seen[key] != revision {
			wrong("%s was put at revision %d, and the watch says %d", key, revision, seen[key])
		}
	}
	return fmt.Sprintf("%d puts answered, %d without an answer, %d seen by the watch", len(answered), unknown, len(seen))
}

// A lease that is kept alive outlives the leaders.
func lease(ctx context.Context, client *clientv3.Client) string {
	granted := surely(func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) { return client.Grant(ctx, 10) })
	surely(func(ctx context.Context) (*clientv3.PutResponse, error) {
		return client.Put(ctx, "/leased", "", clientv3.WithLease(granted.ID))
	})
	answers, err := client.KeepAlive(context.Background(), granted.ID)
	if err != nil {
		wrong("keep-alive: %v", err)
		return ""
	}
	count := 0
	for ctx.Err() == nil {
		if _, is := <-answers; !is {
			wrong("the lease has ended")
			break
		}
		count++
	}
	if get(client, "/leased").Count != 1 {
		wrong("the key of the lease is gone")
	}
	return fmt.Sprintf("%d times kept alive", count)
}

// counted adds one to /counter under a lock. It returns whether it was added for certain, and whether that is unknown.
func counted(client *clientv3.Client, mutex *concurrency.Mutex) (added, unknown bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if mutex.Lock(ctx) != nil {
		return false, false
	}
	defer func() {
		surely(func(ctx context.Context) (bool, error) { return true, mutex.Unlock(ctx) })
	}()
	number := 0
	if kvs := get(client, "/counter").Kvs; len(kvs) > 0 {
		number, _ = strconv.Atoi(string(kvs[0].Value))
	}
	put := clientv3.OpPut("/counter", strconv.Itoa(number+1))
	response, err := client.Txn(ctx).If(mutex.IsOwner()).Then(put).Commit()
	return err == nil && response.Succeeded, err != nil
}

// Nobody overwrites what another one has counted under the same lock.
func locks(ctx context.Context, client *clientv3.Client) string {
	var all sync.WaitGroup
	var added, unknown atomic.Int64
	for range 4 {
		all.Go(func() {
			session := surely(func(context.Context) (*concurrency.Session, error) {
				return concurrency.NewSession(client, concurrency.WithTTL(30))
			})
			mutex := concurrency.NewMutex(session, "/lock")
			for ctx.Err() == nil {
				is, isUnknown := counted(client, mutex)
				if is {
					added.Add(1)
				} else if isUnknown {
					unknown.Add(1)
				}
			}
		})
	}
	all.Wait()
	total, _ := strconv.ParseInt(string(get(client, "/counter").Kvs[0].Value), 10, 64)
	if total < added.Load() || total > added.Load()+unknown.Load() {
		wrong("the counter is %d after %d additions, and %d without an answer", total, added.Load(), unknown.Load())
	}
	return fmt.Sprintf("%d additions under a lock, %d without an answer", added.Load(), unknown.Load())
}

// There is one leader at a time.
func election(ctx context.Context, client *clientv3.Client) string {
	var all sync.WaitGroup
	var leading, terms atomic.Int64
	for number := range 3 {
		all.Go(func() {
			session := surely(func(context.Context) (*concurrency.Session, error) {
				return concurrency.NewSession(client, concurrency.WithTTL(30))
			})
			for ctx.Err() == nil {
				election := concurrency.NewElection(session, "/election")
				if election.Campaign(ctx, strconv.Itoa(number)) != nil {
					continue
				}
				if leading.Add(1) != 1 {
					wrong("two lead at once")
				}
				time.Sleep(20 * time.Millisecond)
				terms.Add(1)
				leading.Add(-1)
				surely(func(ctx context.Context) (bool, error) { return true, election.Resign(ctx) })
			}
		})
	}
	all.Wait()
	return fmt.Sprintf("%d terms of an election", terms.Load())
}
