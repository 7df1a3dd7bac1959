// SPDX-License-Identifier: Apache-2.0
//
// The path and retry policy of each unary RPC in proto/firn/v1. MethodOf<Request> looks up an RPC
// by its request type.
#pragma once

#include <cstdint>

#include "firn/v1/cluster.pb.h"
#include "firn/v1/kv.pb.h"
#include "firn/v1/storage.pb.h"

namespace firn::client {

enum class Repeat : std::uint8_t {
  kFreely,         // Idempotent.
  kWithRequestId,  // Idempotent because it carries a request id.
  kIfNotDone,      // Retried only if the previous attempt certainly had no effect.
};

struct MethodInfo {
  const char* path;
  Repeat repeat = Repeat::kFreely;
  bool is_slow = false;  // One attempt may use the whole call's timeout.
};

template <typename Request>
struct MethodOf;

#define FIRN_CLIENT_METHOD(service, name, retry, is_slow)                                      \
  template <>                                                                                  \
  struct MethodOf<v1::name##Request> {                                                         \
    using Response = v1::name##Response;                                                       \
    static constexpr MethodInfo kInfo{"/firn.v1." #service "/" #name, Repeat::retry, is_slow}; \
  }

FIRN_CLIENT_METHOD(KVService, Get, kFreely, false);
FIRN_CLIENT_METHOD(KVService, Put, kWithRequestId, false);
FIRN_CLIENT_METHOD(KVService, Delete, kWithRequestId, false);
FIRN_CLIENT_METHOD(KVService, Scan, kFreely, false);
FIRN_CLIENT_METHOD(KVService, BatchWrite, kWithRequestId, false);
FIRN_CLIENT_METHOD(KVService, CompareAndSet, kWithRequestId, false);
FIRN_CLIENT_METHOD(KVService, OpenSession, kFreely, false);
FIRN_CLIENT_METHOD(KVService, CloseSession, kFreely, false);
FIRN_CLIENT_METHOD(StorageService, FlushMemTable, kFreely, true);
FIRN_CLIENT_METHOD(StorageService, TriggerCompaction, kFreely, true);
FIRN_CLIENT_METHOD(StorageService, GetLevels, kFreely, false);
FIRN_CLIENT_METHOD(StorageService, GetStorageStats, kFreely, false);
FIRN_CLIENT_METHOD(ClusterService, GetStatus, kFreely, false);
FIRN_CLIENT_METHOD(ClusterService, AddMember, kFreely, true);
FIRN_CLIENT_METHOD(ClusterService, PromoteMember, kIfNotDone, true);
FIRN_CLIENT_METHOD(ClusterService, RemoveMember, kIfNotDone, true);
FIRN_CLIENT_METHOD(ClusterService, TransferLeadership, kIfNotDone, true);

#undef FIRN_CLIENT_METHOD

template <typename Request>
using ResponseTo = typename MethodOf<Request>::Response;

}  // namespace firn::client
