// Reads a range with the RangeStream call, and makes one comparable response of its chunks.

package main

import (
	"context"
	"errors"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// A streamRequest is a range that is read with RangeStream.
type streamRequest struct{ *pb.RangeRequest }

func (d *draw) streamRequest() streamRequest {
	request := d.rangeRequest()
	if request.SortOrder == pb.RangeRequest_NONE {
		// With another target etcd sorts each chunk, and then loses or repeats keys. Ours refuses that.
		request.SortTarget = pb.RangeRequest_KEY
	}
	return streamRequest{request}
}

// readStream merges the chunks, whose sizes each server chooses.
func readStream(ctx context.Context, kv pb.KVClient, request streamRequest) (message, error) {
	stream, err := kv.RangeStream(ctx, request.RangeRequest)
	if err != nil {
		return nil, err
	}
	merged := &pb.RangeResponse{}
	for {
		chunk, err := stream.Recv()
		if err == io.EOF {
			return merged, nil
		}
		if err != nil {
			return nil, err
		}
		if merged.Header != nil || merged.More || merged.Count != 0 {
			return nil, errors.New("a chunk before the last has more than keys")
		}
		proto.Merge(merged, chunk.RangeResponse)
	}
}
