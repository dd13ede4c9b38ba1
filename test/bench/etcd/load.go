// Load generator for the JSON gateway and the v2 API, which etcd's benchmark tool lacks. Its summary has the lines of that tool's.
package main

import (
	"crypto/rand"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var (
	endpoint   = flag.String("endpoints", "", "URL of the server")
	kind       = flag.String("kind", "", "gateway-put, gateway-get, v2-set or v2-get")
	clients    = flag.Int("clients", 1, "concurrent clients, each with a connection")
	total      = flag.Int("total", 1000, "requests")
	valueBytes = flag.Int("val-size", 256, "size of a value")
)

func check[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

// request returns the method, path and body of the nth request. Reads get the key of the first write.
func request(kind string, n int, value []byte) (string, string, string) {
	encode := base64.StdEncoding.EncodeToString
	switch kind {
	case "gateway-put":
		return "POST", "/v3/kv/put", fmt.Sprintf(`{"key":"%s","value":"%s"}`, encode(fmt.Appendf(nil, "%08d", n)), encode(value))
	case "gateway-get":
		return "POST", "/v3/kv/range", fmt.Sprintf(`{"key":"%s"}`, encode([]byte("00000000")))
	case "v2-set":
		return "PUT", fmt.Sprintf("/v2/keys/%08d", n), fmt.Sprintf("value=%x", value[:len(value)/2])
	case "v2-get":
		return "GET", "/v2/keys/00000000", ""
	}
	log.Fatalf("unknown kind %q", kind)
	return "", "", ""
}

func send(client *http.Client, n int, value []byte) {
	method, path, body := request(*kind, n, value)
	call := check(http.NewRequest(method, *endpoint+path, strings.NewReader(body)))
	if method == "PUT" {
		call.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	response := check(client.Do(call))
	defer response.Body.Close()
	if text := check(io.ReadAll(response.Body)); response.StatusCode >= 300 {
		log.Fatalf("%s: %s", response.Status, text)
	}
}

func main() {
	flag.Parse()
	value := make([]byte, *valueBytes)
	check(rand.Read(value))
	latencies := make([]time.Duration, *total)
	var next atomic.Int64
	var group sync.WaitGroup
	start := time.Now()
	for range *clients {
		group.Go(func() {
			client := &http.Client{Transport: &http.Transport{DisableCompression: true}}
			for n := int(next.Add(1)) - 1; n < *total; n = int(next.Add(1)) - 1 {
				sent := time.Now()
				send(client, n, value)
				latencies[n] = time.Since(sent)
			}
		})
	}
	group.Wait()
	seconds := time.Since(start).Seconds()
	slices.Sort(latencies)
	fmt.Printf("Summary:\n  Total:\t%f secs.\n  Requests/sec:\t%f\n", seconds, float64(*total)/seconds)
	fmt.Printf("  99%% in %f secs.\n", latencies[*total*99/100].Seconds())
}
