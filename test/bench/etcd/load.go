// Load generator for `npm run bench -- etcd`, on etcd's official client. Prints its result as one line of JSON.
package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"flag"
	"log"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

var (
	endpoint    = flag.String("endpoint", "", "client address of the server")
	kind        = flag.String("kind", "put", "put, txn, get or watch")
	connections = flag.Int("connections", 1, "gRPC connections")
	clients     = flag.Int("clients", 1, "concurrent clients; for watch, the watchers")
	total       = flag.Int("total", 1000, "requests; for watch, the puts that every watcher receives")
	first       = flag.Int("first", 0, "number of the first request, which determines its keys")
	valueBytes  = flag.Int("value-bytes", 256, "size of a value")
	putsPerTxn  = flag.Int("puts-per-txn", 4, "puts in one transaction")
)

var ctx = context.Background()

func check[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

// key returns 8 bytes. Multiplying by an odd number gives distinct keys in scattered order.
func key(n int) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(n+1)*0x9e3779b97f4a7c15))
}

// requests sends `total` requests from `clients` goroutines and returns their latencies.
func requests(pool []*clientv3.Client, send func(*clientv3.Client, int)) []time.Duration {
	latencies := make([]time.Duration, *total)
	var next atomic.Int64
	var group sync.WaitGroup
	for i := range *clients {
		group.Go(func() {
			for n := int(next.Add(1)) - 1; n < *total; n = int(next.Add(1)) - 1 {
				start := time.Now()
				send(pool[i%len(pool)], *first+n)
				latencies[n] = time.Since(start)
			}
		})
	}
	group.Wait()
	return latencies
}

// events puts one key `total` times and returns the delay from each put to each watcher.
func events(pool []*clientv3.Client, value string) []time.Duration {
	latencies := make([]time.Duration, *total**clients)
	sent := make([]atomic.Pointer[time.Time], *total)
	var group sync.WaitGroup
	for i := range *clients {
		watch := pool[i%len(pool)].Watch(ctx, key(0), clientv3.WithCreatedNotify())
		<-watch
		group.Go(func() {
			for n := 0; n < *total; {
				response, open := <-watch
				if !open {
					log.Fatal("the watch was closed")
				}
				for range check(response.Events, response.Err()) {
					latencies[i**total+n] = time.Since(*sent[n].Load())
					n++
				}
			}
		})
	}
	for n := range *total {
		now := time.Now()
		sent[n].Store(&now)
		check(pool[0].Put(ctx, key(0), value))
	}
	group.Wait()
	return latencies
}

func main() {
	flag.Parse()
	random := make([]byte, *valueBytes)
	check(rand.Read(random))
	value := string(random)
	pool := make([]*clientv3.Client, *connections)
	for i := range pool {
		pool[i] = check(clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}}))
		check(pool[i].Get(ctx, key(0)))
	}
	check(pool[0].Put(ctx, key(0), value))

	start := time.Now()
	var latencies []time.Duration
	switch *kind {
	case "put":
		latencies = requests(pool, func(client *clientv3.Client, n int) { check(client.Put(ctx, key(n), value)) })
	case "get":
		latencies = requests(pool, func(client *clientv3.Client, _ int) { check(client.Get(ctx, key(0))) })
	case "txn":
		latencies = requests(pool, func(client *clientv3.Client, n int) {
			puts := make([]clientv3.Op, *putsPerTxn)
			for i := range puts {
				puts[i] = clientv3.OpPut(key(n*len(puts)+i), value)
			}
			check(client.Txn(ctx).Then(puts...).Commit())
		})
	case "watch":
		latencies = events(pool, value)
	default:
		log.Fatalf("unknown kind %q", *kind)
	}
	seconds := time.Since(start).Seconds()
	slices.Sort(latencies)
	check(0, json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"count":     float64(len(latencies)),
		"perSecond": float64(len(latencies)) / seconds,
		"p99Ms":     float64(latencies[len(latencies)*99/100].Microseconds()) / 1000,
	}))
}
