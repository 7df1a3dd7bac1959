// SPDX-License-Identifier: Apache-2.0
//
// Handles for objects that depend on a database: keyspaces, scans, snapshots and transactions.
// Closing the database releases them even if Python still references them, so that it can be
// reopened. Everything here requires the GIL.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "values.h"

namespace firn::python {

class Dependent {
 public:
  Dependent() = default;
  Dependent(const Dependent&) = delete;
  Dependent& operator=(const Dependent&) = delete;
  virtual ~Dependent() = default;
  virtual void Release() = 0;
};

template <typename T>
class Held final : public Dependent {
 public:
  Held(std::shared_ptr<T> value, const char* name) : value_(std::move(value)), name_(name) {}

  // The returned pointer keeps the value alive across a concurrent Release.
  std::shared_ptr<T> Use() const {
    if (value_ == nullptr) {
      throw Failure({ErrorCode::kClosed, std::string("the ") + name_ +
                                             (has_ended_ ? " has ended: use it before its function "
                                                           "returns or its block is left"
                                                         : " was closed")});
    }
    return value_;
  }
  bool released() const { return value_ == nullptr; }
  // Releases the value because its user has finished, rather than because it was closed early.
  void End() {
    has_ended_ = true;
    Release();
  }
  bool has_ended() const { return has_ended_; }
  void Release() override { value_.reset(); }

 private:
  std::shared_ptr<T> value_;
  const char* const name_;
  bool has_ended_ = false;
};

// The objects to release when one database closes.
class Family {
 public:
  template <typename T>
  std::shared_ptr<Held<T>> Add(T value, const char* name) {
    if (members_.size() >= tidy_at_) {
      std::erase_if(members_, [](const auto& member) { return member.expired(); });
      tidy_at_ = std::max<std::size_t>(kTidyAtMin, 2 * members_.size());
    }
    auto held = std::make_shared<Held<T>>(std::make_shared<T>(std::move(value)), name);
    members_.push_back(held);
    return held;
  }
  void Release() {
    for (const auto& member : std::exchange(members_, {})) {
      if (const std::shared_ptr<Dependent> still_there = member.lock()) {
        still_there->Release();
      }
    }
  }

 private:
  static constexpr std::size_t kTidyAtMin = 64;

  std::vector<std::weak_ptr<Dependent>> members_;
  std::size_t tidy_at_ = kTidyAtMin;
};

}  // namespace firn::python
