// SPDX-License-Identifier: Apache-2.0
//
// Queues a stream's outgoing messages. Producers never block, so they should check HasRoom first,
// and call Admit for a message that may be large. The sender is woken when messages arrive.
// Thread-safe.
#pragma once

#include <google/protobuf/message_lite.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "rpc/response_account.h"
#include "rpc/rope.h"
#include "rpc/rpc_status.h"
#include "server/service/stream_meter.h"

namespace firn::server {

inline rpc::Rope Encode(const google::protobuf::MessageLite& message) {
  return rpc::Rope(message.SerializeAsString());
}

class Outbox : public std::enable_shared_from_this<Outbox> {
 public:
  // Messages count `expansion` times their size, for a sender that converts them.
  explicit Outbox(std::shared_ptr<rpc::ResponseAccount> account, std::size_t expansion = 1)
      : account_(std::move(account)), expansion_(expansion) {}

  struct Callbacks {
    // Wakes the sender. Called under the mutex, and not again until Take returns nothing.
    std::function<void()> wake;
    // Called when space frees up after HasRoom or Admit has failed, or after PutAndPause.
    std::function<void()> has_room_again;
    // Drops what the sender has yet to write. Optional. Called under the mutex.
    std::function<void(const rpc::RpcStatus&)> abort{};
  };

  // The sender calls this before Take.
  void Open(Callbacks callbacks) FIRN_EXCLUDES(mutex_);
  // After this, nothing is sent and no callback starts.
  void Close() FIRN_EXCLUDES(mutex_);

  // The gRPC sender frames and compresses a message on its loop, unless the producer has done so
  // with ServerCall::Frame.
  enum class Framing : std::uint8_t { kNone, kFramed };

  // Tells apart the producers that share a stream, such as watches. Once one is refused, the others
  // have no room until it is served, or they would use up the memory that it has waited for.
  using Producer = std::optional<std::int64_t>;

  // Reserves memory for messages of this size. Keep the result until they are put. If it is empty,
  // drop them, and build them again after `has_room_again`. Memory is then set aside until the next
  // Admit, End or Withdraw, so the producer must call one of these.
  std::optional<rpc::ResponseCharge> Admit(std::size_t bytes, Producer producer = {})
      FIRN_EXCLUDES(mutex_);
  // What Admit has refused is no longer to be sent.
  void Withdraw(Producer producer = {}) FIRN_EXCLUDES(mutex_);
  rpc::RequestBudget& budget() const { return account_->budget(); }

  void Put(rpc::Rope message, Framing framing = Framing::kNone) FIRN_EXCLUDES(mutex_);
  // Like Put, for a stream that serves several requests at once. The load counts for this key.
  void PutFor(std::string_view key, rpc::Rope message) FIRN_EXCLUDES(mutex_);
  // For a producer that holds one message at a time: `has_room_again` is called once the sender has
  // taken this message and asks for the next.
  void PutAndPause(rpc::Rope message, Framing framing = Framing::kNone) FIRN_EXCLUDES(mutex_);
  // Ends the stream after the queued messages. The first status wins.
  void End(rpc::RpcStatus status) FIRN_EXCLUDES(mutex_);
  // Ends the stream now, even if the client is not reading.
  void Abort(const rpc::RpcStatus& status) FIRN_EXCLUDES(mutex_);
  // Sets the queued bytes at which there is no room. Room returns at half of that.
  void SetCapacity(std::size_t bytes) FIRN_EXCLUDES(mutex_);
  bool HasRoom(Producer producer = {}) const FIRN_EXCLUDES(mutex_);
  // Wakes the sender without a message, so that it calls GuardedStream::Advance.
  void WakeSender() FIRN_EXCLUDES(mutex_);

  // The next message or the final status. If neither is set, wait for `wake`.
  struct Next {
    std::optional<rpc::Rope> message{};
    Framing framing = Framing::kNone;
    std::optional<rpc::RpcStatus> end{};
    rpc::ResponseCharge charge{};  // Covers the message until the sender has charged it.
  };
  Next Take() FIRN_EXCLUDES(mutex_);

  // Counts each message that is put.
  StreamMeter& meter() { return meter_; }

 private:
  void Append(rpc::Rope message, Framing framing) FIRN_REQUIRES(mutex_);
  void Wake() FIRN_REQUIRES(mutex_);
  std::size_t CostOf(std::size_t message_bytes) const;
  void NoteGrant(rpc::ResponseCharge granted) FIRN_EXCLUDES(mutex_);
  bool MayAdmit(Producer producer) const FIRN_REQUIRES(mutex_);
  void EndTurn() FIRN_REQUIRES(mutex_);
  void EndWait() FIRN_REQUIRES(mutex_);
  void DropMessages() FIRN_REQUIRES(mutex_);

  const std::shared_ptr<rpc::ResponseAccount> account_;
  const std::size_t expansion_;
  StreamMeter meter_;
  mutable Mutex mutex_;
  Callbacks callbacks_ FIRN_GUARDED_BY(mutex_);
  std::deque<std::pair<rpc::Rope, Framing>> messages_ FIRN_GUARDED_BY(mutex_);
  std::size_t bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  rpc::ResponseCharge charge_ FIRN_GUARDED_BY(mutex_){account_};   // For messages_.
  rpc::ResponseCharge granted_ FIRN_GUARDED_BY(mutex_){account_};  // For the next Admit.
  std::uint64_t ticket_ FIRN_GUARDED_BY(mutex_) = 0;
  Producer refused_ FIRN_GUARDED_BY(mutex_);
  bool awaits_memory_ FIRN_GUARDED_BY(mutex_) = false;
  std::size_t capacity_ FIRN_GUARDED_BY(mutex_) = std::size_t{1} << 20;
  std::optional<rpc::RpcStatus> end_ FIRN_GUARDED_BY(mutex_);
  bool is_open_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_woken_ FIRN_GUARDED_BY(mutex_) = false;  // Cleared when Take returns nothing.
  bool is_paused_ FIRN_GUARDED_BY(mutex_) = false;
  mutable bool was_full_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::server
