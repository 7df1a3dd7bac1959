// SPDX-License-Identifier: Apache-2.0
//
// Passes a stream's messages to the LoadSampler. It remembers the user and the last key even while
// nothing is sampled, because a scan or a watch may have begun long before. Thread-safe.
#pragma once

#include <google/protobuf/message.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "server/usage/load_sampler.h"

namespace firn::server {

class StreamMeter {
 public:
  // Call before the stream is shared. Without it, nothing is counted.
  void Start(LoadSampler& sampler, std::string_view method, const std::string& client)
      FIRN_EXCLUDES(mutex_);

  void NoteRequest(const google::protobuf::Message& request, const std::string& user)
      FIRN_EXCLUDES(mutex_);
  // Without a key, it counts for that of the last request.
  void NoteResponse(std::size_t bytes, std::optional<std::string_view> key = std::nullopt)
      FIRN_EXCLUDES(mutex_) {
    if (sampler_ != nullptr && sampler_->is_active()) [[unlikely]] {
      Note({.bytes_out = static_cast<double>(bytes)}, key);
    }
  }

 private:
  void Note(const LoadAmount& amount, std::optional<std::string_view> key) FIRN_EXCLUDES(mutex_);

  LoadSampler* sampler_ = nullptr;
  Mutex mutex_;
  LoadSource source_ FIRN_GUARDED_BY(mutex_){};
};

}  // namespace firn::server
