// SPDX-License-Identifier: Apache-2.0
//
// The native side of an iterator.
#pragma once

#include <napi.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "db/async/cursor.h"
#include "firn/options.h"
#include "work_queue.h"

namespace firn::node {

class Scan final : public Napi::ObjectWrap<Scan> {
 public:
  struct Setup {
    async::Source& source;
    async::Handle keyspace;
    std::shared_ptr<WorkQueue> steps;
    bool blocks = false;                // Then its steps can share a thread with other reads.
    WorkQueue* opens = nullptr;         // If it is set, the scan fixes its state there.
    std::weak_ptr<const void> token{};  // See Work::token.
  };

  static Napi::Function Define(Napi::Env env);
  // `given` has the options of an abstract-level iterator.
  static Napi::Object New(const Napi::Object& given, Setup setup);
  static Napi::Object NewClosed(Napi::Env env);
  explicit Scan(const Napi::CallbackInfo& info) : Napi::ObjectWrap<Scan>(info) {}

 private:
  // What an entry has.
  struct Format {
    Napi::Value operator()(Napi::Env env, const async::Row& row) const;

    bool keys = false;
    bool values = false;
    bool expiry = false;
    bool key_as_text = false;
    bool value_as_text = false;
  };

  const std::shared_ptr<async::Cursor>& cursor() const;
  Work NewStep(std::size_t rows);

  Napi::Value Next(const Napi::CallbackInfo& info);
  void Seek(const Napi::CallbackInfo& info);
  void Close(const Napi::CallbackInfo& /*info*/) { cursor_ = nullptr; }

  std::shared_ptr<async::Cursor> cursor_;  // Null once closed.
  std::shared_ptr<WorkQueue> queue_;
  std::weak_ptr<const void> token_;
  bool blocks_ = false;
  ScanOptions range_;
  Format format_;
  std::optional<std::string> target_;  // Of a seek that the next step applies.
};

}  // namespace firn::node
