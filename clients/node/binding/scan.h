// SPDX-License-Identifier: Apache-2.0
//
// The native side of an iterator. It steps on a worker thread.
#pragma once

#include <napi.h>

#include <memory>
#include <optional>
#include <string>

#include "firn/iterator.h"
#include "firn/options.h"
#include "lazy.h"
#include "work_queue.h"

namespace firn::node {

// Fails if the iterator did not open. A seek would retry that, and so see later writes.
Result<Iterator> CheckOpened(Iterator iterator);

struct ScanState {
  // Converts the options of an abstract-level iterator.
  explicit ScanState(const Napi::Object& given);

  ScanOptions options;
  bool keys;
  bool values;
  bool expiry;
  bool key_as_text;
  bool value_as_text;
  std::shared_ptr<Lazy<Result<Iterator>>> iterator{};  // The scan's creator sets it.
  bool started = false;
  std::optional<std::string> target{};  // Pending seek, applied before the next step.
};

class Scan final : public Napi::ObjectWrap<Scan> {
 public:
  static Napi::Function Define(Napi::Env env);
  // Without a state, the scan is closed.
  static Napi::Object New(Napi::Env env, std::shared_ptr<ScanState> state = nullptr,
                          std::shared_ptr<WorkQueue> queue = nullptr);
  explicit Scan(const Napi::CallbackInfo& info) : Napi::ObjectWrap<Scan>(info) {}

 private:
  const std::shared_ptr<ScanState>& state() const;

  Napi::Value Next(const Napi::CallbackInfo& info);
  void Seek(const Napi::CallbackInfo& info);
  void Close(const Napi::CallbackInfo& info);

  std::shared_ptr<ScanState> state_;
  std::shared_ptr<WorkQueue> queue_;
};

}  // namespace firn::node
