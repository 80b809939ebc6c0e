// Connects to the members of one cluster, as each user, and sends it a request.

package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

type message = proto.Message

// With authentication, requests come from these users. differ-rounds creates them, each with its name as the password.
var userNames = []string{"root", "limited", ""}

const (
	root = iota
	limited
	anonymous
)

// A session is one user's connection to one member: over gRPC, or else through the gateway.
type session struct {
	client  *clientv3.Client
	gateway *gateway
}

// A server is a cluster, of which one member is asked at a time.
type server struct {
	name         string
	sessions     [][]session // by member and user
	member, user int
	start        int64 // the revision that the round's begin with
}

func open(endpoint, user string, usesGateway bool) (session, error) {
	if !usesGateway {
		client, err := clientv3.New(clientv3.Config{
			Endpoints: []string{endpoint}, Username: user, Password: user, Logger: zap.NewNop(),
		})
		return session{client: client}, err
	}
	result := &gateway{endpoint: endpoint}
	if user != "" {
		response, err := result.send(context.Background(), &pb.AuthenticateRequest{Name: user, Password: user})
		if err != nil {
			return session{}, err
		}
		result.token = response.(*pb.AuthenticateResponse).Token
	}
	return session{gateway: result}, nil
}

func connect(name, endpoints string, users []string, usesGateway bool) (*server, error) {
	result := &server{name: name}
	for _, endpoint := range strings.Split(endpoints, ",") {
		var sessions []session
		for _, user := range users {
			one, err := open(endpoint, user, usesGateway)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", endpoint, err)
			}
			sessions = append(sessions, one)
		}
		result.sessions = append(result.sessions, sessions)
	}
	return result, nil
}

func (s *server) session() session { return s.sessions[s.member%len(s.sessions)][s.user] }

func (s session) send(ctx context.Context, request message) (message, error) {
	if s.gateway != nil {
		return s.gateway.send(ctx, request)
	}
	return send(ctx, s.client.ActiveConnection(), request)
}

func clone(request message) message {
	if stream, isStream := request.(streamRequest); isStream {
		return streamRequest{proto.CloneOf(stream.RangeRequest)}
	}
	return proto.Clone(request)
}

// send makes the call that takes this request.
func send(ctx context.Context, conn *grpc.ClientConn, request message) (message, error) {
	kv, lease := pb.NewKVClient(conn), pb.NewLeaseClient(conn)
	switch request := request.(type) {
	case *pb.RangeRequest:
		return kv.Range(ctx, request)
	case streamRequest:
		return readStream(ctx, kv, request)
	case *pb.PutRequest:
		return kv.Put(ctx, request)
	case *pb.DeleteRangeRequest:
		return kv.DeleteRange(ctx, request)
	case *pb.TxnRequest:
		return kv.Txn(ctx, request)
	case *pb.CompactionRequest:
		return kv.Compact(ctx, request)
	case *pb.LeaseGrantRequest:
		return lease.LeaseGrant(ctx, request)
	case *pb.LeaseRevokeRequest:
		return lease.LeaseRevoke(ctx, request)
	case *pb.LeaseTimeToLiveRequest:
		return lease.LeaseTimeToLive(ctx, request)
	case *pb.LeaseLeasesRequest:
		return lease.LeaseLeases(ctx, request)
	case *pb.LeaseKeepAliveRequest:
		return keepAlive(ctx, lease, request)
	}
	panic(fmt.Sprintf("no call takes %T", request))
}

func keepAlive(ctx context.Context, lease pb.LeaseClient, request *pb.LeaseKeepAliveRequest) (message, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := lease.LeaseKeepAlive(ctx)
	if err != nil {
		return nil, err
	}
	if err := stream.Send(request); err != nil {
		return nil, err
	}
	return stream.Recv()
}

// An answer, with revisions that count from the start of the round.
type answer struct {
	message message
	err     string
}

func (s *server) ask(request message) answer {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	request = clone(request)
	shift(request, s.start)
	result, err := s.session().send(ctx, request)
	if err != nil {
		return answer{err: fmt.Sprintf("%s: %s", status.Code(err), status.Convert(err).Message())}
	}
	shift(result, -s.start)
	return answer{message: withoutOwn(result)}
}
