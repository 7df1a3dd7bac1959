// SPDX-License-Identifier: Apache-2.0
//
// Responds to one request, now or later, with Send or as a stream with Begin, Write and End. Never
// blocks, so streaming callers should check HasRoom first. Thread-safe.
//
// Dropping an unfinished writer aborts the response and closes the connection.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "rpc/http/http_message.h"
#include "rpc/response_account.h"

namespace firn::rpc {

class ResponseWriter {
 public:
  // These run on the loop thread and must not block.
  struct Events {
    std::function<void()> has_room_again;  // HasRoom returned false and is now true.
    // The client left or the server is stopping: end the response. Called once, maybe in Listen.
    std::function<void()> cancelled;
  };
  void Listen(Events events) FIRN_EXCLUDES(mutex_);

  void Send(HttpResponse response) FIRN_EXCLUDES(mutex_);

  void Begin(HttpResponse response) FIRN_EXCLUDES(mutex_);  // Its body is the first part.
  void Write(std::string part) FIRN_EXCLUDES(mutex_);
  void End() FIRN_EXCLUDES(mutex_);
  // Whether the caller should write more now. A part may exceed the remaining space.
  bool HasRoom() FIRN_EXCLUDES(mutex_);
  // Counts the output. A handler reserves there before it builds a large response.
  const std::shared_ptr<ResponseAccount>& account() const { return account_; }

  // The rest is for the connection, not for handlers.

  // Output since the last Take.
  struct Output {
    std::optional<HttpResponse> response{};
    bool is_stream = false;
    std::string parts{};
    bool has_ended = false;
    bool was_dropped = false;
    ResponseCharge charge{};
  };

  // `wake` asks the connection to call Take, at most once between Takes.
  ResponseWriter(std::shared_ptr<ResponseAccount> account, std::size_t room,
                 std::function<void()> wake)
      : account_(std::move(account)), room_(room), wake_(std::move(wake)) {}
  // Returns the handler's reference. Dropping it finishes the writer.
  static std::shared_ptr<ResponseWriter> HandleOf(const std::shared_ptr<ResponseWriter>& writer);
  Output Take() FIRN_EXCLUDES(mutex_);
  void Cancel() FIRN_EXCLUDES(mutex_);
  // Discards pending and future output, and closes the account.
  void Close() FIRN_EXCLUDES(mutex_);

 private:
  void Finish(bool was_dropped) FIRN_EXCLUDES(mutex_);
  bool Wakes() FIRN_REQUIRES(mutex_) { return !is_closed_ && !std::exchange(is_woken_, true); }

  const std::shared_ptr<ResponseAccount> account_;
  const std::size_t room_;
  const std::function<void()> wake_;
  Mutex mutex_;
  Events events_ FIRN_GUARDED_BY(mutex_);
  Output output_ FIRN_GUARDED_BY(mutex_);
  ResponseCharge charge_ FIRN_GUARDED_BY(mutex_){account_};  // For output_.
  bool has_ended_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_woken_ FIRN_GUARDED_BY(mutex_) = false;
  bool was_full_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_cancelled_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_closed_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::rpc
