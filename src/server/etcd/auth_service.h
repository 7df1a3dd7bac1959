// SPDX-License-Identifier: Apache-2.0
//
// etcd's Auth service: manages users and roles, and exchanges passwords for tokens. AccessControl
// enforces the permissions.
#pragma once

#include <span>

#include "env/owned_lane.h"
#include "replica/replica.h"
#include "server/access/access_control.h"
#include "server/access/access_log.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/login_throttle.h"
#include "server/etcd/password_workers.h"
#include "server/service/method.h"

namespace firn::server {

struct EtcdAuthService {
  static std::span<const Method> Methods();

  EtcdNode& node;
  Replica& replica;
  OwnedLane& workers;
  const AccessControl& access;
  AccessLog& access_log;
  PasswordWorkers& passwords;
  LoginThrottle throttle;
};

}  // namespace firn::server
