// SPDX-License-Identifier: Apache-2.0
//
// Binds rows (method.h) to their services, and finds them for gRPC and JSON. Fill it before its
// port starts; from then on it is constant and thread-safe. It must outlive all calls.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <typeinfo>
#include <utility>

#include "rpc/server_call.h"
#include "server/access/access_guard.h"
#include "server/config/limits.h"
#include "server/service/bound_method.h"
#include "server/service/call_counts.h"
#include "server/service/method.h"

namespace firn::server {

class MethodTable {
 public:
  // The referenced objects must outlive the table.
  struct Setup {
    const AccessGuard& guard;
    CallCounts& counts;
    const Limits& limits;
    StreamFilter stream_filter{};
  };
  explicit MethodTable(Setup setup) : setup_(std::move(setup)) {}
  // For methods that need no node: they are open to everybody, and are not counted.
  MethodTable() = default;
  MethodTable(const MethodTable&) = delete;
  MethodTable& operator=(const MethodTable&) = delete;

  // Gives each row the one of `services` that its handler takes. They must outlive the table.
  template <typename... Services>
  void Add(std::span<const Method> rows, Services&... services) {
    for (const Method& row : rows) {
      void* service = nullptr;
      ((service = *row.handler.service == typeid(Services) ? &services : service), ...);
      Bind(row, service);
    }
  }

  const std::deque<BoundMethod>& methods() const { return methods_; }
  // Adds the methods to those of a gRPC port.
  void AddTo(rpc::MethodMap& port) const;
  // Takes the path of a row, which must exist.
  const BoundMethod& At(std::string_view path) const;
  // Takes a path such as "/kv/range". Returns null if it is unknown.
  const BoundMethod* FindJson(std::string_view path) const;

 private:
  void Bind(const Method& row, void* service);

  const std::optional<Setup> setup_{};
  std::deque<BoundMethod> methods_;
  std::map<std::string_view, const BoundMethod*, std::less<>> json_;
};

}  // namespace firn::server
