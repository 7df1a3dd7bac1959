// SPDX-License-Identifier: Apache-2.0
//
// How a certificate names a node: by the host where its peers reach it, among its alternative
// names, so that it can be made before the cluster has given the node a number. One that has the
// URI `firn:node:ID` as well is good for that node alone, wherever it is; with `firn:node:*` for
// any node anywhere, which is for development.
#pragma once

#include <cstdint>
#include <string>

#include "raft/types.h"

struct x509_st;  // OpenSSL's X509.

namespace firn {

// Whoever holds a certificate for it can be any node.
inline constexpr NodeId kAnyNode{UINT64_MAX};

// "firn:node:3"
std::string NodeUri(NodeId node);

// Whether it is the certificate of any node, by a number or as one at "host:port".
bool IsOfNode(const x509_st& certificate, const std::string& address);

// Whether the certificate, which may come from anybody, is that of this node at "host:port". Says
// nothing about who signed it.
bool NamesNode(const x509_st& certificate, NodeId node, const std::string& address);

}  // namespace firn
