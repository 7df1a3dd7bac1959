// SPDX-License-Identifier: Apache-2.0
//
// The native side of an abstract-level iterator.
#pragma once

#include <napi.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "firn/database.h"
#include "values.h"
#include "work_queue.h"

namespace firn::node {

class Scan final : public Napi::ObjectWrap<Scan> {
 public:
  static Napi::Function Define(Napi::Env env);
  explicit Scan(const Napi::CallbackInfo& info) : Napi::ObjectWrap<Scan>(info) {}

  // Completes construction.
  void Begin(const Database& database, const Napi::Object& options, const Snapshot* snapshot,
             std::shared_ptr<WorkQueue> queue);

 private:
  struct State {
    Iterator iterator;
    Range range;
    bool reverse;
    bool keys;
    bool values;
    bool has_begun = false;
    std::optional<std::string> target{};  // Pending seek, applied before the next step.
  };
  using Entries = std::vector<std::pair<std::string, std::string>>;

  const std::shared_ptr<State>& Use() const {
    return Opened(Env(), state_, "LEVEL_ITERATOR_NOT_OPEN");
  }
  static Result<void> Position(State& state);
  static Result<void> Step(State& state, std::size_t count, Entries& entries);

  Napi::Value Next(const Napi::CallbackInfo& info);
  void Seek(const Napi::CallbackInfo& info);
  void Close(const Napi::CallbackInfo& /*info*/) { state_ = nullptr; }

  std::shared_ptr<State> state_;
  std::shared_ptr<WorkQueue> queue_;
  bool key_as_text_ = false;
  bool value_as_text_ = false;
};

}  // namespace firn::node
