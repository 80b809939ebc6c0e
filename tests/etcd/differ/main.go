// Sends the same random requests to two clusters, and compares the answers field by field.
//
//	differ -etcd HOST:PORT,.. -ours HOST:PORT,.. [-seed 1] [-count 5000] [-auth] [-gateway]
//
// It begins with the deletion of every key. Exit status 1 when an answer differs; the seed repeats it.
package main

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	watchesMax     = 8
	differencesMax = 10 // then the states have little in common
)

// A round is one run. servers[0] is etcd, whose answers are the reference, and servers[1] is ours.
type round struct {
	draw
	servers              [2]*server
	watches              []*watch
	hasAuth              bool
	number               int // of the request
	differences, watched int
	events, errors       int
}

func (r *round) differs(what, how string) {
	if len(what) > 20000 {
		what = what[:20000] + "..."
	}
	fmt.Printf("request %d: %s\n    %s\n", r.number, what, how)
	if r.differences++; r.differences >= differencesMax {
		r.finish()
	}
}

// ask sends a request to both servers at once and compares the answers.
func (r *round) ask(request message) answer {
	other := make(chan answer, 1)
	go func() { other <- r.servers[1].ask(request) }()
	first := r.servers[0].ask(request)
	second := <-other
	// Ours refuses a client without credentials before it looks at the request; etcd validates the request first.
	if r.hasAuth && r.servers[0].user == anonymous && first.err != "" && strings.HasSuffix(second.err, "user name is empty") {
		second.err = first.err
	}
	if second.err == "" {
		dropLeases(request, second.message)
	}
	if found := first.difference(second); found != "" {
		r.differs(fmt.Sprintf("%T %s", request, request), found)
	}
	r.learn(first)
	return first
}

func (r *round) setUser(user int) {
	for _, s := range r.servers {
		s.user = user
	}
}

// drawUser picks one of userNames for the next request. The round's own requests are root's.
func (r *round) drawUser() {
	if !r.hasAuth || r.one(40) {
		r.setUser(root)
	} else if r.one(95) {
		r.setUser(limited)
	} else {
		r.setUser(anonymous)
	}
}

func (r *round) askAsAnyUser(request message) answer {
	r.drawUser()
	defer r.setUser(root)
	adapt(request, r.servers[0].user)
	return r.ask(request)
}

// learn counts an error, or notes the revision of an answer for later requests.
func (r *round) learn(from answer) {
	if from.err != "" {
		r.errors++
		return
	}
	header := reflect.ValueOf(from.message).Elem().FieldByName("Header").Interface().(*pb.ResponseHeader)
	r.revision = header.GetRevision()
}

func (r *round) compact() {
	for _, w := range r.watches { // compare their events before the compaction deletes them
		r.settle(w)
	}
	request := r.compaction()
	if r.askAsAnyUser(request).err == "" {
		r.compacted = request.Revision
	}
}

// changeMember sends all further requests to a random member. The linearizable read makes that member catch up,
// so that serializable reads give the same answers on both sides.
func (r *round) changeMember() {
	member := r.Int()
	for _, s := range r.servers {
		s.member = member
	}
	r.ask(&pb.RangeRequest{Key: []byte("a")})
}

func (r *round) watchStep() {
	if len(r.watches) == watchesMax || len(r.watches) > 0 && r.one(40) {
		r.closeWatch(r.Intn(len(r.watches)))
	} else {
		r.openWatch()
	}
}

// step sends one random request. Leases have the ids 1 to 12, so that requests often meet existing ones.
func (r *round) step() {
	switch number := r.Intn(1000); {
	case number < 300:
		r.askAsAnyUser(r.put())
	case number < 400 && r.servers[0].session().gateway == nil: // RangeStream has no JSON form
		r.askAsAnyUser(r.streamRequest())
	case number < 600:
		r.askAsAnyUser(r.rangeRequest())
	case number < 660:
		r.askAsAnyUser(r.remove())
	case number < 860:
		r.askAsAnyUser(r.txn(0))
	case number < 865:
		r.compact()
	case number < 870:
		r.changeMember()
	case number < 890:
		r.watchStep()
	case number < 920:
		r.askAsAnyUser(r.grant())
	case number < 940:
		r.askAsAnyUser(&pb.LeaseRevokeRequest{ID: 1 + r.Int63n(12)})
	case number < 970:
		r.askAsAnyUser(&pb.LeaseTimeToLiveRequest{ID: 1 + r.Int63n(12), Keys: r.one(70)})
	case number < 985:
		r.askAsAnyUser(&pb.LeaseKeepAliveRequest{ID: 1 + r.Int63n(12)})
	default:
		r.askAsAnyUser(&pb.LeaseLeasesRequest{})
	}
}

// begin deletes every key and lease, and lets revisions count from there.
func (r *round) begin() error {
	for _, s := range r.servers {
		for id := int64(1); id <= 12; id++ {
			s.ask(&pb.LeaseRevokeRequest{ID: id})
		}
		// With at least one key, the deletion makes a revision on both sides.
		s.ask(&pb.PutRequest{Key: []byte("a")})
		deleted := s.ask(&pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
		if deleted.err != "" {
			return fmt.Errorf("%s: %s", s.name, deleted.err)
		}
		s.start = deleted.message.(*pb.DeleteRangeResponse).Header.Revision
	}
	return nil
}

func (r *round) finish() {
	fmt.Printf("%d requests (%d ended in an error), %d watches with %d events: %d differ\n", r.number, r.errors,
		r.watched, r.events, r.differences)
	if r.differences > 0 {
		os.Exit(1)
	}
	os.Exit(0)
}

func eventDifference(a, b []*clientv3.Event) string {
	return difference("events", reflect.ValueOf(a), reflect.ValueOf(b))
}

func main() {
	etcd := flag.String("etcd", "", "`addresses` of etcd's members")
	ours := flag.String("ours", "", "`addresses` of our members")
	seed := flag.Int64("seed", 1, "`number` that the requests follow from")
	count := flag.Int("count", 5000, "`number` of requests")
	hasAuth := flag.Bool("auth", false, "send requests as root, as a user with few permissions, and without a login")
	usesGateway := flag.Bool("gateway", false, "send requests as JSON")
	flag.Parse()
	r := &round{draw: newDraw(*seed), hasAuth: *hasAuth}
	users := []string{""}
	if *hasAuth {
		users = userNames
	}
	var err error
	for i, endpoints := range []string{*etcd, *ours} {
		if r.servers[i], err = connect([]string{"etcd", "ours"}[i], endpoints, users, *usesGateway); err != nil {
			fail(err)
		}
	}
	if err := r.begin(); err != nil {
		fail(err)
	}
	fmt.Printf("seed %d: ", *seed)
	for ; r.number < *count; r.number++ {
		r.step()
	}
	for len(r.watches) > 0 {
		r.closeWatch(0)
	}
	r.finish()
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, "differ:", err)
	os.Exit(2)
}
