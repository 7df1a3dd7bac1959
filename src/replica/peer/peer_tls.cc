// SPDX-License-Identifier: Apache-2.0

#include "replica/peer/peer_tls.h"

#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509_vfy.h>
#include <sys/socket.h>
#include <asio/connect.hpp>
#include <asio/ip/address.hpp>
#include <asio/read.hpp>
#include <asio/ssl/error.hpp>
#include <asio/write.hpp>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "net/network_address.h"
#include "net/tls/certificate_names.h"
#include "net/tls/tls_context.h"
#include "replica/peer/peer_stream.h"

namespace firn {

namespace {

Result<void> CheckFile(const asio::error_code& error, const std::string& what,
                       const std::string& file) {
  if (error) {
    return Error{ErrorCode::kIo, what + " " + file + ": " + error.message()};
  }
  return {};
}

}  // namespace

// Sessions are not resumed: certificates are checked on every connection.
Result<void> ConfigureTls(asio::ssl::context& context, const TransportCore& core) {
  const server::TlsFiles& files = core.config.tls;
  const NodeId self = core.config.identity.node;
  SSL_CTX* native = context.native_handle();
  SSL_CTX_set_min_proto_version(native, TLS1_3_VERSION);
  SSL_CTX_set_session_cache_mode(native, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(native, 0);
  asio::error_code error;
  FIRN_TRY(server::ApplyTlsPolicy(*native, files.policy));
  if (!files.policy.trusts_any_issuer) {
    context.load_verify_file(files.authority, error);
  }
  FIRN_TRY(CheckFile(error, "peer CA", files.authority));
  context.use_certificate_chain_file(files.certificate, error);
  FIRN_TRY(CheckFile(error, "peer certificate", files.certificate));
  context.use_private_key_file(files.key, asio::ssl::context::pem, error);
  FIRN_TRY(CheckFile(error, "peer key", files.key));
  context.set_verify_mode(asio::ssl::verify_peer | asio::ssl::verify_fail_if_no_peer_cert, error);
  FIRN_TRY(CheckFile(error, "peer certificate", files.certificate));
  const X509* certificate = SSL_CTX_get0_certificate(native);
  // A caller advertises no address, and a node outside a cluster has no id yet.
  const NodeId named = core.config.identity.cluster == 0 ? NodeId{} : self;
  if (certificate == nullptr ||
      (!core.advertised.empty() && !NamesPeer(*certificate, named, core.advertised))) {
    return Error{ErrorCode::kInvalidArgument, "peer certificate " + files.certificate +
                                                  " names neither the host of " + core.advertised +
                                                  " nor " + NodeUri(self) +
                                                  ": use a certificate issued for this node"};
  }
  return {};
}

bool NamesPeer(const X509& certificate, NodeId node, const std::string& address) {
  return node == NodeId{} ? IsNodeCertificate(certificate, address)
                          : NamesNode(certificate, node, address);
}

}  // namespace firn
