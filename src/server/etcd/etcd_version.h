// SPDX-License-Identifier: Apache-2.0
//
// The etcd version reported to clients.
#pragma once

namespace firn::server {

inline constexpr const char* kEtcdVersion = "3.7.4";
inline constexpr const char* kEtcdClusterVersion = "3.7.0";

}  // namespace firn::server
