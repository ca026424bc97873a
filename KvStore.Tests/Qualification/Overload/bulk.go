// Holds locks through etcd's Go client, and puts in bulk through the same client. It prints the result as JSON.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

var (
	endpoint = flag.String("endpoint", "", "the URL of one etcd listener")
	writers  = flag.Int("writers", 1, "the number of concurrent puts")
	duration = flag.Duration("duration", 0, "how long each writer goes on after its first put")
	bytes    = flag.Int("bytes", 1000, "the size of a value")
)

type result struct {
	sync.Mutex
	Seconds  float64        `json:"seconds"`
	Applied  int            `json:"applied"`
	Failures map[string]int `json:"failures"`
	Lost     []int          `json:"lost_ttls"`
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// lock returns a function that tells whether the client has held the lock until now.
func lock(client *clientv3.Client, ttl int) func() bool {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(ttl))
	must(err)
	// A keep-alive stream that is not open yet would wait behind the puts.
	renewals, err := client.KeepAlive(client.Ctx(), session.Lease())
	must(err)
	<-renewals
	mutex := concurrency.NewMutex(session, fmt.Sprintf("lock/%d/%d", os.Getpid(), ttl))
	must(mutex.Lock(client.Ctx()))
	return func() bool {
		select {
		case <-session.Done():
			return false
		default:
			owner, err := client.Txn(client.Ctx()).If(mutex.IsOwner()).Commit()
			must(err)
			return owner.Succeeded
		}
	}
}

func write(client *clientv3.Client, key, value string, end time.Time, total *result) {
	for more := true; more; more = time.Now().Before(end) {
		limit, cancel := context.WithTimeout(client.Ctx(), 30*time.Second)
		_, err := client.Put(limit, key, value)
		cancel()
		total.Lock()
		if err == nil {
			total.Applied++
		} else {
			total.Failures[err.Error()]++
		}
		total.Unlock()
		if err != nil {
			time.Sleep(2 * time.Second)
		}
	}
}

func main() {
	flag.Parse()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}})
	must(err)
	locks := map[int]func() bool{5: lock(client, 5), 15: lock(client, 15)}
	total, began := result{Failures: map[string]int{}, Lost: []int{}}, time.Now()
	var group sync.WaitGroup
	for i := 0; i < *writers; i++ {
		// Each value differs, so that compression saves nothing.
		value := make([]byte, *bytes)
		_, err := rand.Read(value)
		must(err)
		group.Add(1)
		go func(key string) {
			defer group.Done()
			write(client, key, string(value), began.Add(*duration), &total)
		}(fmt.Sprint("bulk/", i))
	}
	group.Wait()
	total.Seconds = time.Since(began).Seconds()
	for ttl, isHeld := range locks {
		if !isHeld() {
			total.Lost = append(total.Lost, ttl)
		}
	}
	must(json.NewEncoder(os.Stdout).Encode(&total))
}
