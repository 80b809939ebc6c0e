// Sends requests and watches through the JSON gateway instead of gRPC, for -gateway.

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
)

// A gateway is the JSON interface of one member, for one user.
type gateway struct {
	endpoint, token string
}

// route returns the path of a request, and an empty response.
func route(request message) (string, message) {
	switch request.(type) {
	case *pb.RangeRequest:
		return "kv/range", &pb.RangeResponse{}
	case *pb.PutRequest:
		return "kv/put", &pb.PutResponse{}
	case *pb.DeleteRangeRequest:
		return "kv/deleterange", &pb.DeleteRangeResponse{}
	case *pb.TxnRequest:
		return "kv/txn", &pb.TxnResponse{}
	case *pb.CompactionRequest:
		return "kv/compaction", &pb.CompactionResponse{}
	case *pb.LeaseGrantRequest:
		return "lease/grant", &pb.LeaseGrantResponse{}
	case *pb.LeaseRevokeRequest:
		return "lease/revoke", &pb.LeaseRevokeResponse{}
	case *pb.LeaseTimeToLiveRequest:
		return "lease/timetolive", &pb.LeaseTimeToLiveResponse{}
	case *pb.LeaseLeasesRequest:
		return "lease/leases", &pb.LeaseLeasesResponse{}
	case *pb.LeaseKeepAliveRequest:
		return "lease/keepalive", &pb.LeaseKeepAliveResponse{}
	case *pb.AuthenticateRequest:
		return "auth/authenticate", &pb.AuthenticateResponse{}
	}
	panic(fmt.Sprintf("no path takes %T", request))
}

func (g *gateway) post(ctx context.Context, path string, request message) (*http.Response, error) {
	body, err := protojson.Marshal(request)
	if err != nil {
		return nil, err
	}
	post, err := http.NewRequestWithContext(ctx, "POST", "http://"+g.endpoint+"/v3/"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if g.token != "" {
		post.Header.Set("Authorization", g.token)
	}
	return http.DefaultClient.Do(post)
}

type failure struct {
	Code    codes.Code
	Message string
}

// receive reads the next message of a response. A stream wraps each in "result" or "error". An error includes the HTTP
// status, so that it is compared too.
func receive(from *json.Decoder, httpStatus int, into message) error {
	var text json.RawMessage
	var wrapper struct {
		failure
		Result, Error json.RawMessage
	}
	if err := from.Decode(&text); err != nil {
		return err
	}
	if err := json.Unmarshal(text, &wrapper); err != nil {
		return err
	}
	form := ""
	if bytes.HasPrefix(wrapper.Error, []byte("{")) {
		form = " in a stream"
		if err := json.Unmarshal(wrapper.Error, &wrapper.failure); err != nil {
			return err
		}
	}
	if wrapper.Code != codes.OK || httpStatus != http.StatusOK {
		return status.Errorf(max(wrapper.Code, codes.Canceled), "HTTP %d%s: %s", httpStatus, form, wrapper.Message)
	}
	if wrapper.Result != nil {
		text = wrapper.Result
	}
	return protojson.Unmarshal(text, into)
}

func (g *gateway) send(ctx context.Context, request message) (message, error) {
	path, result := route(request)
	response, err := g.post(ctx, path, request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	err = receive(json.NewDecoder(response.Body), response.StatusCode, result)
	_, _ = io.Copy(io.Discard, response.Body) // keeps the connection
	return result, err
}

// watch returns when the watch is created, and feeds its responses to f from then on.
func (g *gateway) watch(ctx context.Context, create *pb.WatchCreateRequest, f *feed, base int64) {
	response, err := g.post(ctx, "watch", &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	if err != nil {
		fail(err)
	}
	decoder := json.NewDecoder(response.Body)
	next := func() bool {
		var one pb.WatchResponse
		if err := receive(decoder, response.StatusCode, &one); err != nil {
			f.finish(err.Error())
			return false
		}
		events := make([]*clientv3.Event, len(one.Events))
		for i, event := range one.Events {
			events[i] = (*clientv3.Event)(event)
		}
		f.take(clientv3.WatchResponse{Events: events}, base)
		if one.Canceled {
			f.finish(fmt.Sprintf("canceled: %s, compacted %d", one.CancelReason, max(one.CompactRevision-base, 0)))
		}
		return !one.Canceled
	}
	goesOn := next()
	go func() {
		defer response.Body.Close()
		for goesOn && next() {
		}
	}()
}
