// etcd_grpc: generates the load of raftd.lua for etcd, over gRPC with etcd's own client.  Debian
// provides the client's source in golang-etcd-server-dev.
//
//   etcd_grpc HOST:PORT put|get CLIENTS SECONDS RUN
//
// It prints replies per second, p50 and p99 in milliseconds, and the number of failed requests. Up
// to 16 clients share a connection, as they would in real programs.  If ETCD_USER and
// ETCD_PASSWORD are set, the clients authenticate with them.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	keys   = 1000
	shared = 16
)

func number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		log.Fatal(err)
	}
	return n
}

func connect(address string) *clientv3.Client {
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{address}, DialTimeout: 10 * time.Second,
		Username: os.Getenv("ETCD_USER"), Password: os.Getenv("ETCD_PASSWORD")})
	if err != nil {
		log.Fatal(err)
	}
	return c
}

// load sends requests until `end`, and returns their latencies and the number of failures.
func load(c *clientv3.Client, op string, name string, end time.Time) (took []float64, failed int) {
	rest := strings.Repeat("v", 256)
	for i := 0; time.Now().Before(end); i++ {
		var err error
		key := fmt.Sprintf("bench/%03d", i%keys)
		begin := time.Now()
		if op == "put" {
			value := fmt.Sprintf("%s-%012d", name, i)
			_, err = c.Put(context.Background(), key, value+rest[len(value):])
		} else {
			_, err = c.Get(context.Background(), key)
		}
		if err != nil {
			failed++
			continue
		}
		took = append(took, time.Since(begin).Seconds()*1000)
	}
	return took, failed
}

func main() {
	if len(os.Args) != 6 {
		log.Fatal("usage: etcd_grpc HOST:PORT put|get CLIENTS SECONDS RUN")
	}
	clients, seconds := number(os.Args[3]), number(os.Args[4])
	var all []float64
	var failed int
	var lock sync.Mutex
	var done sync.WaitGroup
	var connections []*clientv3.Client

	for i := 0; i < clients; i += shared {
		connections = append(connections, connect(os.Args[1]))
	}
	end := time.Now().Add(time.Duration(seconds) * time.Second)
	for i := 0; i < clients; i++ {
		done.Add(1)
		go func(i int) {
			defer done.Done()
			took, bad := load(connections[i/shared], os.Args[2], os.Args[5]+"-"+strconv.Itoa(i), end)
			lock.Lock()
			defer lock.Unlock()
			all = append(all, took...)
			failed += bad
		}(i)
	}
	done.Wait()
	if len(all) == 0 {
		log.Fatal("nothing was answered")
	}
	sort.Float64s(all)
	fmt.Printf("%d %.3f %.3f %d\n", len(all)/seconds, all[(len(all)-1)/2], all[(len(all)-1)*99/100],
		failed)
}
