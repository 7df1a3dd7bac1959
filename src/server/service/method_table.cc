// SPDX-License-Identifier: Apache-2.0
#include "server/service/method_table.h"

#include <algorithm>
#include <string>

#include "base/check.h"

namespace firn::server {

void MethodTable::Bind(const Method& row, void* service) {
  const bool is_open = row.rule.who == AccessRule::Who::kEverybody;
  FIRN_CHECK(service != nullptr && (is_open || setup_), row.path);
  BoundMethod& method = methods_.emplace_back(BoundMethod{.row = row, .service = service});
  if (setup_) {
    method.guard = is_open ? nullptr : &setup_->guard;
    method.counts = &setup_->counts;
    method.metrics = &setup_->counts.Add(row);
    method.stream_filter = setup_->stream_filter;
    if (row.list_limit != nullptr) {
      method.list_limit = row.list_limit(setup_->limits);
    }
  }
  for (const std::string_view path : row.json_paths) {
    if (!path.empty()) {
      json_[path] = &method;
    }
  }
}

void MethodTable::AddTo(rpc::MethodMap& port) const {
  for (const BoundMethod& method : methods_) {
    rpc::CallFactory factory = [&method] { return method.row.handler.new_grpc_call(method); };
    factory.metrics = method.metrics;
    factory.list_limit = method.list_limit;
    port[std::string(method.row.path)] = std::move(factory);
  }
}

const BoundMethod& MethodTable::At(std::string_view path) const {
  const auto found = std::ranges::find_if(
      methods_, [path](const BoundMethod& method) { return method.row.path == path; });
  FIRN_CHECK(found != methods_.end(), path);
  return *found;
}

const BoundMethod* MethodTable::FindJson(std::string_view path) const {
  const auto found = json_.find(path);
  return found == json_.end() ? nullptr : found->second;
}

}  // namespace firn::server
