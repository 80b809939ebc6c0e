// Shows that a client that floods one member costs the other clients little. Each kind of flood comes over one connection
// at a time, which is made again when the member has closed it. Prints for each kind the p99 of puts beside it, compared
// with that of quiet times just before, and how often the member closed the connection.
//
//	floods -endpoint HOST:PORT [-seconds 5] [-only NAME]
package main

import (
	"bufio"
	"bytes"
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	writers = 16
	pause   = 10 * time.Millisecond // before a new connection: what is measured is the member, not this program
)

// A flood writes the frames of one turn; turns count from 0 on each connection. A client's streams must have
// odd ids, and none may be used twice, hence 2*turn+1.
type flood func(framer *http2.Framer, turn uint32) error

func headers(path string) []byte {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, field := range [][2]string{{":method", "POST"}, {":scheme", "http"}, {":path", path}, {":authority", "member"},
		{"content-type", "application/grpc"}, {"te", "trailers"}} {
		if err := encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}); err != nil {
			panic(err)
		}
	}
	return block.Bytes()
}

// begin opens a stream for a Range call. Unless isWhole, the member has to wait for more headers.
func begin(framer *http2.Framer, stream uint32, isWhole bool) error {
	return framer.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: headers("/etcdserverpb.KV/Range"), EndHeaders: isWhole})
}

var floods = []struct {
	name string
	send flood
}{
	{"resets", func(framer *http2.Framer, turn uint32) error {
		if err := begin(framer, 2*turn+1, true); err != nil {
			return err
		}
		return framer.WriteRSTStream(2*turn+1, http2.ErrCodeCancel)
	}},
	{"settings", func(framer *http2.Framer, _ uint32) error { return framer.WriteSettings() }},
	{"pings", func(framer *http2.Framer, _ uint32) error { return framer.WritePing(false, [8]byte{}) }},
	{"continuations", func(framer *http2.Framer, turn uint32) error {
		if turn == 0 {
			return begin(framer, 1, false)
		}
		return framer.WriteContinuation(1, false, nil)
	}},
	{"empty data", func(framer *http2.Framer, turn uint32) error {
		if turn == 0 {
			return begin(framer, 1, true)
		}
		return framer.WriteData(1, false, nil)
	}},
	// Every stream asks for all keys, and no answer is ever read.
	{"unread answers", func(framer *http2.Framer, turn uint32) error {
		if err := begin(framer, 2*turn+1, true); err != nil {
			return err
		}
		// A gRPC message of 6 bytes: a RangeRequest whose key and range_end are both a zero byte.
		return framer.WriteData(2*turn+1, true, []byte{0, 0, 0, 0, 6, 0x0a, 1, 0, 0x12, 1, 0})
	}},
}

// run floods until ctx ends. It returns how many connections it had.
func run(ctx context.Context, endpoint string, send flood) int {
	for connections := 1; ; connections++ {
		stream, err := net.Dial("tcp", endpoint)
		if err != nil {
			fmt.Fprintln(os.Stderr, "floods:", err)
			os.Exit(2)
		}
		stop := context.AfterFunc(ctx, func() { stream.Close() })
		out := bufio.NewWriterSize(stream, 16384)
		_, err = out.WriteString(http2.ClientPreface)
		framer := http2.NewFramer(out, nil)
		framer.AllowIllegalWrites = true
		if err == nil {
			err = framer.WriteSettings()
		}
		for turn := uint32(0); err == nil; turn++ {
			err = send(framer, turn)
		}
		stop()
		stream.Close()
		if ctx.Err() != nil {
			return connections
		}
		time.Sleep(pause)
	}
}

// p99 measures puts of all writers until ctx ends.
func p99(ctx context.Context, client *clientv3.Client) time.Duration {
	var all sync.WaitGroup
	took := make([][]time.Duration, writers)
	for writer := range writers {
		all.Go(func() {
			for ctx.Err() == nil {
				start := time.Now()
				if _, err := client.Put(context.Background(), fmt.Sprintf("flood/%d", writer), "value"); err != nil {
					fmt.Fprintln(os.Stderr, "floods:", err)
					os.Exit(1)
				}
				took[writer] = append(took[writer], time.Since(start))
			}
		})
	}
	all.Wait()
	sorted := slices.Concat(took...)
	slices.Sort(sorted)
	return sorted[len(sorted)*99/100]
}

func main() {
	endpoint := flag.String("endpoint", "", "`address` of the member that is flooded")
	seconds := flag.Int("seconds", 5, "`number` of seconds of each flood")
	only := flag.String("only", "", "`name` of the one kind of flood that comes")
	flag.Parse()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}, Logger: zap.NewNop()})
	if err != nil {
		fmt.Fprintln(os.Stderr, "floods:", err)
		os.Exit(2)
	}
	while := func() (context.Context, context.CancelFunc) {
		return context.WithTimeout(context.Background(), time.Duration(*seconds)*time.Second)
	}
	for _, kind := range floods {
		if *only != "" && *only != kind.name {
			continue
		}
		quiet, end := while()
		before := p99(quiet, client)
		end()
		loud, end := while()
		connections := make(chan int)
		go func() { connections <- run(loud, *endpoint, kind.send) }()
		beside := p99(loud, client)
		end()
		fmt.Printf("%-14s p99 of puts %6.2f ms, %.2f times that without; %d connections\n", kind.name,
			float64(beside.Microseconds())/1000, float64(beside)/float64(before), <-connections)
	}
}
