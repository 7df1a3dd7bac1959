// SPDX-License-Identifier: Apache-2.0
//
// What peers require of TLS: both sides show a certificate from the cluster's CA that names them.
#pragma once

#include <memory>
#include <string>

#include "base/node_id.h"
#include "firn/result.h"
#include "net/tls/certificate_names.h"
#include "net/tls/tls_settings.h"
#include "net/tls_reloader.h"
#include "replica/types/identity.h"

namespace firn {

// Node 0 stands for any node.
bool NamesPeer(const x509_st& certificate, NodeId node, const std::string& address);

// kIo names an unusable file and the cause. kInvalidArgument if the certificate does not name this
// node at `advertised`, since every peer would reject it. Without an address, any name will do.
Result<std::unique_ptr<net::TlsReloader>> LoadPeerTls(const net::TlsFiles& files,
                                                      const Identity& self,
                                                      const std::string& advertised);

}  // namespace firn
