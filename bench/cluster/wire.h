// SPDX-License-Identifier: Apache-2.0
//
// Encodes equivalent requests for each system as a method name and bytes. They are sent as generic
// gRPC calls, so one load generator drives every system. Immutable and thread-safe.
#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <memory>
#include <string>
#include <vector>

namespace firn::bench {

struct WireRequest {
  const std::string* method = nullptr;  // Owned by the Wire.
  grpc::ByteBuffer body{};
};

struct KeyValuePair {
  std::string key;
  std::string value;
};

class Wire {
 public:
  virtual ~Wire() = default;
  virtual WireRequest Put(const KeyValuePair& pair) const = 0;
  // Linearizable.
  virtual WireRequest Get(const std::string& key) const = 0;
  // Atomic.
  virtual WireRequest Batch(const std::vector<KeyValuePair>& pairs) const = 0;
  // Puts the key if it exists and otherwise reads it, like a Kubernetes update. etcd API only.
  virtual WireRequest Update(const KeyValuePair& pair) const { return Put(pair); }
  // Lists up to `limit` keys and values, starting at `from`. etcd API only.
  virtual WireRequest List(const std::string& from, std::size_t limit) const {
    static_cast<void>(limit);
    return Get(from);
  }
  // Whether the answer to a Get holds a value.
  virtual bool HasValue(grpc::ByteBuffer* response) const = 0;
};

std::unique_ptr<Wire> MakeFirnWire();
std::unique_ptr<Wire> MakeEtcdWire();

}  // namespace firn::bench
