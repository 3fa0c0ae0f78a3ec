// For secret_languages.test.py: one session holds a lock, and another one waits for it, until
// standard input ends. Arguments: endpoints, user, password.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

func must(what string, err error) {
	if err != nil {
		log.Fatal(what, ": ", err)
	}
}

func newMutex() (*clientv3.Client, *concurrency.Mutex) {
	client, err := clientv3.New(clientv3.Config{
		Endpoints: strings.Split(os.Args[1], ","), Username: os.Args[2], Password: os.Args[3]})
	must("connecting", err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(6))
	must("the session", err)
	return client, concurrency.NewMutex(session, "/go-lock")
}

func writeAsOwner(client *clientv3.Client, mutex *concurrency.Mutex) {
	write := clientv3.OpPut("/go", "written")
	result, err := client.Txn(context.Background()).If(mutex.IsOwner()).Then(write).Commit()
	must("writing", err)
	if !result.Succeeded {
		log.Fatal("the lock is lost")
	}
}

func main() {
	ctx := context.Background()
	holder, held := newMutex()
	waiter, awaited := newMutex()
	must("locking", held.Lock(ctx))
	turn := make(chan error)
	go func() { turn <- awaited.Lock(ctx) }()
	fmt.Println("locked")
	_, err := io.ReadAll(os.Stdin)
	must("reading", err)
	writeAsOwner(holder, held)
	must("unlocking", held.Unlock(ctx))
	must("waiting", <-turn)
	writeAsOwner(waiter, awaited)
}
