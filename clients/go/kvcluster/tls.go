package kvcluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// TLS names the files with which a client verifies the nodes, and proves who it is. Only Authorities is required. The
// others are read whenever they are needed, so they can be renewed.
type TLS struct {
	// Authorities has the certificates of the trusted authorities, in PEM format.
	Authorities string
	// Certificate and Key identify the client, in PEM format.
	Certificate, Key string
	// Token has the token of a Kubernetes ServiceAccount.
	Token string
}

// ConnectTLS is like Connect, but encrypts the connections. The certificate of each node must have the host that is
// given for it.
func ConnectTLS(files TLS, nodes ...string) (*grpc.ClientConn, error) {
	authorities, err := os.ReadFile(files.Authorities)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM(authorities) {
		return nil, fmt.Errorf("%s has no certificate in PEM format", files.Authorities)
	}
	if files.Certificate != "" {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, err := tls.LoadX509KeyPair(files.Certificate, files.Key)
			return &pair, err
		}
	}
	options := []grpc.DialOption{grpc.WithTransportCredentials(credentials.NewTLS(config))}
	if files.Token != "" {
		options = append(options, grpc.WithPerRPCCredentials(tokenFile(files.Token)))
	}
	return ConnectWith(nodes, options...)
}

type tokenFile string

func (file tokenFile) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	token, err := os.ReadFile(string(file))
	return map[string]string{"authorization": "Bearer " + strings.TrimSpace(string(token))}, err
}

func (tokenFile) RequireTransportSecurity() bool {
	return true
}
