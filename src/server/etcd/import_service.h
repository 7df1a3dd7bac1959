// SPDX-License-Identifier: Apache-2.0
//
// firn.v1.EtcdService, which receives the data that `firn etcd import` reads from an etcd snapshot.
#pragma once

#include <span>

#include "replica/replica.h"
#include "server/etcd/etcd_node.h"
#include "server/service/method.h"

namespace firn::server {

struct EtcdImportService {
  static std::span<const Method> Methods();

  EtcdNode& node;
  const Replica& replica;
};

}  // namespace firn::server
