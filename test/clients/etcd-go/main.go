// Command etcd-go sends the requests of the chaos tests through etcd's official client, with that client's default retry rules.
// It reads one request per line from standard input, and prints each result as a line. The types are those of
// test/checker/operation.ts.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

type request struct {
	ID        int
	Endpoints []string
	TimeoutMs float64
	ClockRate float64
	Call      call
}

type call struct {
	Type, Key, End, Value string
	Previous              bool
	Compare               []comparison
	Success, Failure      []call
}

type comparison struct {
	Key, Target, Result string
	To                  any
}

type object = map[string]any

// slowClock is the context of a client whose clock runs at a fraction of the server's rate. The time that it reports as remaining,
// which gRPC sends as grpc-timeout, passes on the server before the context ends.
type slowClock struct {
	context.Context
	rate float64
}

func (c slowClock) Deadline() (time.Time, bool) {
	deadline, ok := c.Context.Deadline()
	return time.Now().Add(time.Duration(float64(time.Until(deadline)) * c.rate)), ok
}

func main() {
	clients := map[string]*clientv3.Client{}
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var outputLock sync.Mutex
	for {
		var next request
		if err := input.Decode(&next); err == io.EOF {
			return
		} else if err != nil {
			log.Fatalf("cannot read a request: %v", err)
		}
		name := strings.Join(next.Endpoints, ",")
		if clients[name] == nil {
			client, err := clientv3.New(clientv3.Config{Endpoints: next.Endpoints, Logger: zap.NewNop()})
			if err != nil {
				log.Fatalf("cannot create a client for %s: %v", name, err)
			}
			clients[name] = client
		}
		go func(client *clientv3.Client) {
			end := send(client, next)
			outputLock.Lock()
			defer outputLock.Unlock()
			if err := output.Encode(object{"id": next.ID, "end": end}); err != nil {
				log.Fatalf("cannot print a result: %v", err)
			}
		}(clients[name])
	}
}

func send(client *clientv3.Client, r request) object {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(r.TimeoutMs/r.ClockRate*float64(time.Millisecond)))
	defer cancel()
	if r.ClockRate != 1 {
		ctx = slowClock{ctx, r.ClockRate}
	}
	response, err := client.Do(ctx, operation(r.Call))
	if err != nil {
		return object{"result": "unknown", "code": err.Error()}
	}
	ok := func(revision int64, reply object) object {
		return object{"result": "ok", "revision": revision, "reply": reply}
	}
	switch r.Call.Type {
	case "range":
		return ok(response.Get().Header.Revision, rangeReply(response.Get().Kvs))
	case "put":
		return ok(response.Put().Header.Revision, putReply(r.Call, response.Put().PrevKv))
	case "delete":
		return ok(response.Del().Header.Revision, deleteReply(response.Del().Deleted))
	default:
		return ok(response.Txn().Header.Revision, txnReply(r.Call, response.Txn()))
	}
}

func operation(c call) clientv3.Op {
	switch c.Type {
	case "range":
		return clientv3.OpGet(c.Key, clientv3.WithRange(c.End))
	case "put":
		if c.Previous {
			return clientv3.OpPut(c.Key, c.Value, clientv3.WithPrevKV())
		}
		return clientv3.OpPut(c.Key, c.Value)
	case "delete":
		return clientv3.OpDelete(c.Key, clientv3.WithRange(c.End))
	case "txn":
		return clientv3.OpTxn(each(c.Compare, compare), each(c.Success, operation), each(c.Failure, operation))
	}
	panic("unsupported request type " + c.Type)
}

func compare(c comparison) clientv3.Cmp {
	if c.Target == "value" {
		return clientv3.Compare(clientv3.Value(c.Key), c.Result, c.To)
	}
	targets := map[string]func(string) clientv3.Cmp{
		"version": clientv3.Version,
		"create":  clientv3.CreateRevision,
		"mod":     clientv3.ModRevision,
	}
	return clientv3.Compare(targets[c.Target](c.Key), c.Result, int64(c.To.(float64)))
}

func rangeReply(kvs []*mvccpb.KeyValue) object {
	return object{"type": "range", "pairs": each(kvs, pair)}
}

func putReply(c call, previous *mvccpb.KeyValue) object {
	if !c.Previous {
		return object{"type": "put"}
	}
	return object{"type": "put", "previous": pair(previous)}
}

func deleteReply(deleted int64) object {
	return object{"type": "delete", "deleted": deleted}
}

func txnReply(c call, response *clientv3.TxnResponse) object {
	steps := c.Failure
	if response.Succeeded {
		steps = c.Success
	}
	replies := []object{}
	for i, step := range response.Responses {
		switch steps[i].Type {
		case "range":
			replies = append(replies, rangeReply(step.GetResponseRange().Kvs))
		case "put":
			replies = append(replies, putReply(steps[i], step.GetResponsePut().PrevKv))
		default:
			replies = append(replies, deleteReply(step.GetResponseDeleteRange().Deleted))
		}
	}
	return object{"type": "txn", "succeeded": response.Succeeded, "replies": replies}
}

func pair(kv *mvccpb.KeyValue) object {
	if kv == nil {
		return nil
	}
	return object{
		"key": string(kv.Key), "value": string(kv.Value), "lease": "",
		"create": kv.CreateRevision, "mod": kv.ModRevision, "version": kv.Version,
	}
}

func each[From, To any](items []From, convert func(From) To) []To {
	converted := make([]To, len(items))
	for i, item := range items {
		converted[i] = convert(item)
	}
	return converted
}
