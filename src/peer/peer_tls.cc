// SPDX-License-Identifier: Apache-2.0
#include "peer/peer_tls.h"

#include <openssl/ssl.h>

#include "net/endpoint.h"

namespace firn {

// As in etcd, the socket unixs://db1:2380 belongs to the host db1.
bool NamesPeer(const x509_st& certificate, NodeId node, const std::string& address) {
  std::string named(net::UnixPathOf(address).value_or(address));
  if (named != address && named.find('/') != std::string::npos) {
    named = "localhost";
  }
  return node == NodeId{} ? net::IsNodeCertificate(certificate, named)
                          : net::NamesNode(certificate, node, named);
}

Result<std::unique_ptr<net::TlsReloader>> LoadPeerTls(const net::TlsFiles& files,
                                                      const Identity& self,
                                                      const std::string& advertised) {
  const auto check = [path = files.certificate, self,
                      advertised](const SSL_CTX& context) -> Result<void> {
    const X509* certificate = SSL_CTX_get0_certificate(&context);
    const NodeId named = self.cluster == 0 ? NodeId{} : self.node;  // No id outside a cluster.
    if (certificate == nullptr ||
        (!advertised.empty() && !NamesPeer(*certificate, named, advertised))) {
      return Error{ErrorCode::kInvalidArgument, "peer certificate " + path +
                                                    " names neither the host of " + advertised +
                                                    " nor " + net::NodeUri(self.node) +
                                                    ": use a certificate issued for this node"};
    }
    return {};
  };
  return net::TlsReloader::Load({.role = net::TlsRole::kPeer,
                                 .files = files,
                                 .client_certificates = net::ClientCertificates::kRequired},
                                check);
}

}  // namespace firn
