// SPDX-License-Identifier: Apache-2.0

#include "server/etcd/open_streams.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "server/etcd/etcd_error.h"

namespace firn::server {

namespace {

// Three typical election timeouts. Reopening a stream costs a client more than waiting.
constexpr std::chrono::milliseconds kLeaderlessTimeout{1'500};
constexpr std::size_t kSweptMin = 64;

}  // namespace

// Sweeps out finished streams whenever the list has doubled.
void OpenStreams::Add(const std::shared_ptr<Outbox>& stream, bool needs_leader,
                      bool awaits_writes) {
  MutexLock lock(mutex_);
  if (streams_.size() >= std::max(kSweptMin, 2 * swept_)) {
    std::erase_if(streams_, [](const Stream& each) { return each.outbox.expired(); });
    swept_ = streams_.size();
  }
  streams_.push_back(
      {.outbox = stream, .needs_leader = needs_leader, .awaits_writes = awaits_writes});
}

void OpenStreams::EndAll(const rpc::RpcStatus& status) {
  std::vector<Stream> streams;
  {
    MutexLock lock(mutex_);
    streams = std::exchange(streams_, {});
  }
  for (const Stream& stream : streams) {
    if (const std::shared_ptr<Outbox> outbox = stream.outbox.lock()) {
      outbox->End(status);
    }
  }
}

void OpenStreams::NoteLeader(bool has_leader) {
  {
    MutexLock lock(mutex_);
    if (has_leader) {
      has_had_leader_ = true;
      leaderless_since_.reset();
      return;
    }
    leaderless_since_ = leaderless_since_.value_or(clock_.Now());
    if (clock_.Now() - *leaderless_since_ < kLeaderlessTimeout) {
      return;
    }
  }
  EndWhere(&Stream::needs_leader, kErrNoLeader);
}

void OpenStreams::EndWhere(bool Stream::* flag, const rpc::RpcStatus& status) {
  std::vector<std::weak_ptr<Outbox>> ended;
  {
    MutexLock lock(mutex_);
    std::erase_if(streams_, [&ended, flag](const Stream& stream) {
      if (stream.*flag) {
        ended.push_back(stream.outbox);
      }
      return stream.*flag;
    });
  }
  for (const std::weak_ptr<Outbox>& stream : ended) {
    if (const std::shared_ptr<Outbox> outbox = stream.lock()) {
      outbox->End(status);
    }
  }
}

}  // namespace firn::server
