// SPDX-License-Identifier: Apache-2.0
//
// Peers use mutual TLS 1.3, with certificates from the cluster's CA.
#pragma once

#include <asio/ssl/context.hpp>

#include "firn/result.h"
#include "replica/peer/transport_core.h"

namespace firn {

// Node 0 stands for any node.
bool NamesPeer(const X509& certificate, NodeId node, const std::string& address);

// kIo names an unusable file and the cause. kInvalidArgument if the certificate does not name this
// node at its advertised address, since every peer would reject it.
Result<void> ConfigureTls(asio::ssl::context& context, const TransportCore& core);

}  // namespace firn
