// Generates the random requests that both clusters get.

package main

import (
	"math/rand"
	"reflect"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Names that a filesystem finds hard among them. A round has keysMax of them, so that requests meet, and because etcd
// keeps the order of keys that its sorts find equal only up to 12 keys.
const keysMax = 12

var allKeys = []string{
	"a", "a/", "a/b", "a/b/c", "a/c", "a0", "b", "b/x/y", "b//y", "/", "/a", "//", ".", "..", "../a", "a/../b", "c d",
	"c\x00", "c\x00/d", "c\n", "\x01", "\x7f", "é", "\xff", "\xff\xff", "\xfe/\xff", strings.Repeat("n", 300),
}

// draw makes requests. Revisions in them count from the start of the round.
//
// Two kinds are left out, for the sake of etcd 3.6: its members stop for good at a txn that deletes a key and puts it
// with ignore_value in a nested one; and where a txn reads a revision that cannot be read, the member that was asked
// refuses it while the others do the rest of it.
type draw struct {
	*rand.Rand
	keys                []string
	revision, compacted int64
	deletes             bool // the txn in work may have deletes, so it has no ignore_value
}

func newDraw(seed int64) draw {
	d := draw{Rand: rand.New(rand.NewSource(seed))}
	for _, i := range d.Perm(len(allKeys))[:keysMax] {
		d.keys = append(d.keys, allKeys[i])
	}
	return d
}

func (d *draw) one(percent int) bool { return d.Intn(100) < percent }

func (d *draw) key() []byte {
	if d.Intn(1000) < 3 {
		return nil
	}
	return []byte(d.keys[d.Intn(keysMax)])
}

func (d *draw) end(key []byte) []byte {
	switch d.Intn(6) {
	case 0:
		return []byte{0}
	case 1:
		return d.key()
	case 2:
		return []byte(clientv3.GetPrefixRangeEnd(string(key)))
	}
	return nil
}

// Mostly one that can be read; sometimes one that is compacted, or to come.
func (d *draw) past() int64 {
	if d.one(3) {
		return d.revision + 1 + d.Int63n(5)
	}
	first := max(d.compacted-1, 1)
	return first + d.Int63n(max(d.revision-first, 0)+1)
}

func (d *draw) sometimesPast(percent int) int64 {
	if d.one(percent) {
		return d.past()
	}
	return 0
}

func (d *draw) lease() int64 {
	if d.one(75) {
		return 0
	}
	return 1 + d.Int63n(12)
}

func (d *draw) value() []byte {
	if d.one(1) {
		return []byte(strings.Repeat("large", d.Intn(20000)))
	}
	return []byte{"0123456789"[d.Intn(10)], "\x00ab"[d.Intn(3)]}[:d.Intn(3)]
}

func (d *draw) rangeRequest() *pb.RangeRequest {
	key := d.key()
	request := &pb.RangeRequest{
		Key: key, RangeEnd: d.end(key), Revision: d.sometimesPast(30), KeysOnly: d.one(10), CountOnly: d.one(10),
		Serializable:   d.one(20),
		MinModRevision: d.sometimesPast(5), MaxModRevision: d.sometimesPast(5),
		MinCreateRevision: d.sometimesPast(5), MaxCreateRevision: d.sometimesPast(5),
	}
	if d.one(40) {
		request.Limit = d.Int63n(6)
	}
	if d.one(50) {
		request.SortOrder = pb.RangeRequest_SortOrder(d.Intn(3))
		request.SortTarget = pb.RangeRequest_SortTarget(d.Intn(5))
	}
	if request.Limit > 0 && request.SortOrder == pb.RangeRequest_NONE {
		// Without an order etcd sorts what the limit has left, and ours sorts first.
		request.SortTarget = pb.RangeRequest_KEY
	}
	if d.one(1) {
		request.SortTarget = pb.RangeRequest_SortTarget(5 + d.Intn(3))
	}
	return request
}

func (d *draw) put() *pb.PutRequest {
	request := &pb.PutRequest{Key: d.key(), Value: d.value(), Lease: d.lease(), PrevKv: d.one(30)}
	if d.one(8) {
		request.IgnoreValue = true
		if d.one(80) {
			request.Value = nil
		}
	}
	if d.one(8) {
		request.IgnoreLease = true
		if d.one(80) {
			request.Lease = 0
		}
	}
	return request
}

func (d *draw) remove() *pb.DeleteRangeRequest {
	key := d.key()
	request := &pb.DeleteRangeRequest{Key: key, PrevKv: d.one(40)}
	if d.one(30) {
		request.RangeEnd = d.end(key)
	}
	return request
}

func (d *draw) compare() *pb.Compare {
	key := d.key()
	compare := &pb.Compare{
		Key: key, Result: pb.Compare_CompareResult(d.Intn(4)), Target: pb.Compare_CompareTarget(d.Intn(5)),
	}
	if d.one(20) {
		compare.RangeEnd = d.end(key)
	}
	switch compare.Target {
	case pb.Compare_VERSION:
		compare.TargetUnion = &pb.Compare_Version{Version: d.Int63n(4)}
	case pb.Compare_CREATE:
		compare.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: d.sometimesPast(60)}
	case pb.Compare_MOD:
		compare.TargetUnion = &pb.Compare_ModRevision{ModRevision: d.sometimesPast(60)}
	case pb.Compare_VALUE:
		compare.TargetUnion = &pb.Compare_Value{Value: d.value()}
	case pb.Compare_LEASE:
		compare.TargetUnion = &pb.Compare_Lease{Lease: d.lease()}
	}
	return compare
}

func (d *draw) rangeOfTxn() *pb.RangeRequest {
	request := d.rangeRequest()
	if request.Revision <= d.compacted || request.Revision > d.revision {
		request.Revision = 0
	}
	return request
}

func (d *draw) putOfTxn() *pb.PutRequest {
	request := d.put()
	request.IgnoreValue = request.IgnoreValue && !d.deletes
	request.IgnoreLease = request.IgnoreLease && !d.deletes
	if request.IgnoreValue {
		request.Lease = 0 // one error at a time: which of two is told differs
	}
	return request
}

// Only outside of nested txns, where one may delete what another has put: etcd's watch then has two events of one key at
// one revision, ours the last. Without an open end: etcd takes it for an empty one where it looks for puts of the same key.
func (d *draw) removeOfTxn() *pb.DeleteRangeRequest {
	request := d.remove()
	if string(request.RangeEnd) == "\x00" {
		request.RangeEnd = nil
	}
	return request
}

func (d *draw) operation(depth int) *pb.RequestOp {
	switch number := d.Intn(100); {
	case number < 40:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: d.putOfTxn()}}
	case number < 70:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: d.rangeOfTxn()}}
	case d.deletes && depth == 0 && number < 85:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: d.removeOfTxn()}}
	}
	if depth > 2 {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: d.putOfTxn()}}
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: d.txn(depth + 1)}}
}

func (d *draw) operations(depth int) []*pb.RequestOp {
	count := d.Intn(5)
	if d.one(1) && depth == 0 {
		count = 120 + d.Intn(15)
	}
	list := make([]*pb.RequestOp, count)
	for i := range list {
		list[i] = d.operation(depth)
		if count > 100 {
			list[i] = &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(d.keys[0])}}}
		}
	}
	return list
}

func (d *draw) txn(depth int) *pb.TxnRequest {
	if depth == 0 {
		d.deletes = d.one(70)
	}
	request := &pb.TxnRequest{Success: d.operations(depth), Failure: d.operations(depth)}
	for range d.Intn(3) {
		request.Compare = append(request.Compare, d.compare())
	}
	return request
}

// adapt keeps a request of a user other than root clear of the known differences.
func adapt(request message, user int) {
	txn, isTxn := request.(*pb.TxnRequest)
	if user == limited {
		dropEmptyIntervals(reflect.ValueOf(request))
	}
	if user == limited && isTxn {
		nestRanges(txn.Success)
		nestRanges(txn.Failure)
	}
	if user == anonymous && isTxn { // etcd wants no credentials for a txn that names no key
		txn.Compare = append(txn.Compare, &pb.Compare{Key: []byte("a")})
	}
}

// dropEmptyIntervals turns each interval that ends at or before its first key into that key. It contains no key; ours
// wants the permission for the first one, and etcd's verdict depends on the shape of its interval tree.
func dropEmptyIntervals(value reflect.Value) {
	switch value.Kind() {
	case reflect.Pointer, reflect.Interface:
		dropEmptyIntervals(value.Elem())
	case reflect.Slice:
		for i := 0; i < value.Len() && value.Type().Elem().Kind() != reflect.Uint8; i++ {
			dropEmptyIntervals(value.Index(i))
		}
	case reflect.Struct:
		if end := value.FieldByName("RangeEnd"); end.IsValid() && string(end.Bytes()) != "\x00" &&
			string(end.Bytes()) <= string(value.FieldByName("Key").Bytes()) {
			end.SetBytes(nil)
		}
		for i := range value.NumField() {
			if value.Type().Field(i).IsExported() {
				dropEmptyIntervals(value.Field(i))
			}
		}
	}
}

// nestRanges moves each range into a txn of its own. The members of etcd 3.6 that were not asked drop the outermost ranges
// of a txn before they check permissions, so they would apply a txn that the asked member denies.
func nestRanges(operations []*pb.RequestOp) {
	for i, operation := range operations {
		if operation.GetRequestRange() != nil {
			nested := &pb.TxnRequest{Success: []*pb.RequestOp{operation}}
			operations[i] = &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: nested}}
		}
	}
}

func (d *draw) compaction() *pb.CompactionRequest {
	revision := d.past()
	if d.one(80) {
		revision = max(d.revision-d.Int63n(100), 1)
	}
	return &pb.CompactionRequest{Revision: revision, Physical: d.one(20)}
}

// No lease ends by itself within a round.
func (d *draw) grant() *pb.LeaseGrantRequest {
	request := &pb.LeaseGrantRequest{ID: 1 + d.Int63n(12), TTL: 3600 + d.Int63n(1000)}
	if d.one(2) {
		request.TTL = 9000000000 + d.Int63n(2)
	}
	return request
}
