// Watches one key as most programs do: with the default settings of clientv3, which send no keepalives. Prints each value.
//
//	follow -endpoint URL [-cacert FILE] KEY
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "follow:", err)
		os.Exit(1)
	}
}

func main() {
	endpoint := flag.String("endpoint", "", "`URL` of the member")
	authority := flag.String("cacert", "", "`file` with the certificate to trust")
	flag.Parse()
	config := clientv3.Config{Endpoints: []string{*endpoint}}
	if *authority != "" {
		certificate, err := os.ReadFile(*authority)
		check(err)
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM(certificate)
	}
	client, err := clientv3.New(config)
	check(err)
	for response := range client.Watch(context.Background(), flag.Arg(0), clientv3.WithRev(1)) {
		check(response.Err())
		for _, event := range response.Events {
			fmt.Println(string(event.Kv.Value))
		}
	}
}
