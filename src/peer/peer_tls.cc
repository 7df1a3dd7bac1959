// SPDX-License-Identifier: Apache-2.0
#include "peer/peer_tls.h"

#include "base/check.h"
#include "net/endpoint.h"

namespace firn {

// As in etcd, the socket unixs://db1:2380 belongs to the host db1.
bool NamesPeer(const x509_st& certificate, NodeId node, const std::string& address) {
  std::string named(net::UnixPathOf(address).value_or(address));
  if (named != address && named.contains('/')) {
    named = "localhost";
  }
  return node == NodeId{} ? net::IsNodeCertificate(certificate, named)
                          : net::NamesNode(certificate, node, named);
}

Result<void> LoadPeerTls(const net::TlsCredentials& tls, const Identity& self,
                         const std::string& advertised) {
  const auto check = [path = tls.files().certificate, self,
                      advertised](const x509_st& certificate) -> Result<void> {
    const NodeId named = self.cluster == 0 ? NodeId{} : self.node;  // No id outside a cluster.
    if (!advertised.empty() && !NamesPeer(certificate, named, advertised)) {
      return Error{ErrorCode::kInvalidArgument, "peer certificate " + path +
                                                    " names neither the host of " + advertised +
                                                    " nor " + net::NodeUri(self.node) +
                                                    ": use a certificate issued for this node"};
    }
    return {};
  };
  FIRN_TRY(tls.Load());
  return tls.Require(check);
}

}  // namespace firn
