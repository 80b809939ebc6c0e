// Allows for a known difference from etcd 3.7, in the responses to ranges with keys_only.

package main

import pb "go.etcd.io/etcd/api/v3/etcdserverpb"

// dropLeases removes from our response the leases that etcd 3.7 omits: it serves a range of only keys from its index,
// unless it sorts by value. Ours reports them, as etcd 3.6 does.
func dropLeases(request, response message) {
	switch request := request.(type) {
	case streamRequest:
		dropLeases(request.RangeRequest, response)
	case *pb.RangeRequest:
		if request.GetKeysOnly() && request.SortTarget != pb.RangeRequest_VALUE {
			for _, item := range response.(*pb.RangeResponse).GetKvs() {
				item.Lease = 0
			}
		}
	case *pb.TxnRequest:
		txn := response.(*pb.TxnResponse)
		operations := request.GetFailure()
		if txn.GetSucceeded() {
			operations = request.GetSuccess()
		}
		for i := range min(len(operations), len(txn.GetResponses())) {
			dropLeases(operations[i].GetRequestRange(), txn.Responses[i].GetResponseRange())
			dropLeases(operations[i].GetRequestTxn(), txn.Responses[i].GetResponseTxn())
		}
	}
}
