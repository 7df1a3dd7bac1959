// SPDX-License-Identifier: Apache-2.0
#include "server/service/stream_meter.h"

#include <utility>

#include "server/service/request_key.h"

namespace firn::server {

void StreamMeter::Start(LoadSampler& sampler, std::string_view method, const std::string& client) {
  sampler_ = &sampler;
  const MutexLock lock(mutex_);
  source_ = {.method = method, .client = client};
}

// A request that is refused has no user, but the stream's earlier watches keep theirs.
void StreamMeter::NoteRequest(const google::protobuf::Message& request, const std::string& user) {
  if (sampler_ == nullptr) {
    return;
  }
  {
    std::string key = KeyOfRequest(request).key;
    const MutexLock lock(mutex_);
    source_.key = std::move(key);
    if (!user.empty()) {
      source_.user.assign(user, 0, LoadSampler::kNameBytesMax);
    }
  }
  if (sampler_->is_active()) {
    Note({.requests = 1, .bytes_in = static_cast<double>(request.ByteSizeLong())}, std::nullopt);
  }
}

void StreamMeter::Note(const LoadAmount& amount, std::optional<std::string_view> key) {
  sampler_->Note(amount, [&] {
    const MutexLock lock(mutex_);
    LoadSource source = source_;
    if (key) {
      source.key = key->substr(0, LoadSampler::kNameBytesMax);
    }
    return source;
  });
}

}  // namespace firn::server
