// SPDX-License-Identifier: Apache-2.0
//
// The cluster client and its endpoint parser. Given any node's address, the client finds the
// leader, survives failover and applies each write once. Requests and responses are the messages of
// proto/firn/v1; Get, Put and the like are shorthands for the common ones.
//
//   auto client = firn::client::Client::Make({.endpoints = {"127.0.0.1:7101"}}).value();
//   client->Put("user:1", "Alice").value();
//   std::optional<std::string> name = client->Get("user:1").value();
//
// Thread-safe. Except for Start, calls block until they succeed, fail permanently or time out.
// Connections are opened on first use.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "client/backup_stream.h"
#include "client/calls/failure.h"
#include "client/calls/options.h"
#include "client/calls/retry_loop.h"
#include "client/methods.h"
#include "client/scan_stream.h"
#include "firn/result.h"

namespace firn::client {

// Sorts after every key. As the end of a DeleteRangeRequest, it deletes through the last key.
inline constexpr std::string_view kEndOfKeys = "\xff\xff\xff\xff";

class Client {
 public:
  // Returns kInvalidArgument for an invalid option.
  static Result<std::unique_ptr<Client>> Make(ClientOptions options);
  // The same with injected dependencies.
  static Result<std::unique_ptr<Client>> Make(ClientOptions options, Dependencies dependencies);
  ~Client();  // Calls Close.
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Sends any unary request. The client overwrites the request id, if the message has one.
  // `answered_by`, if not null, receives the address of the responding node.
  template <typename Request>
  Reply<ResponseTo<Request>> Call(const Request& request, const CallOptions& options = {},
                                  std::string* answered_by = nullptr);

  // Asynchronous version of Call. `done` runs exactly once, on any thread, and must be quick.
  template <typename Request>
  void Start(Request request, const CallOptions& options,
             std::function<void(Reply<ResponseTo<Request>>)> done);

  // Streams a scan from one snapshot. The request's limit is the page size on the wire. Nothing is
  // sent before the first Next.
  class ScanStream ScanStream(v1::ScanRequest request, const StreamOptions& options = {});
  // The backup contains every write acknowledged before the first Next.
  BackupStream Backup(const CallOptions& options = {}) { return {retry_loop_, options}; }

  // Returns nullopt if the key does not exist.
  Reply<std::optional<std::string>> Get(std::string_view key);
  // Reads one snapshot. The values are in the order of `keys`.
  Reply<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys);
  // In both ranges, `end` is exclusive, and nullopt reaches through the last key.
  Reply<v1::EstimateResponse> Estimate(std::string_view start, std::optional<std::string_view> end);
  // These return the write's revision.
  Reply<std::uint64_t> Put(std::string_view key, std::string_view value);
  Reply<std::uint64_t> Delete(std::string_view key);
  Reply<std::uint64_t> DeleteRange(std::string_view start, std::optional<std::string_view> end);

  // Decides a write that failed with kUnknownOutcome, here or in another client of this user. This
  // client settles its own before any later call for data.
  Reply<WriteOutcome> Settle(const WriteId& id, const CallOptions& options = {});

  // Fails all current and future calls and streams with kClosed, and waits for their callbacks.
  // Must not be called from such a callback.
  void Close() { retry_loop_->Close(); }

  // Returns the presumed leader's address, or "" if unknown.
  std::string leader() const { return retry_loop_->leader(); }

 private:
  explicit Client(std::shared_ptr<RetryLoop> retry_loop) : retry_loop_(std::move(retry_loop)) {}

  template <typename Request>
  static CallSpec MakeSpec(Request request, const CallOptions& options);
  template <typename Response>
  static Reply<Response> Parse(const Reply<RetryLoop::Answer>& answer);

  const std::shared_ptr<RetryLoop> retry_loop_;  // Shared with the streams.
};

template <typename Request>
CallSpec Client::MakeSpec(Request request, const CallOptions& options) {
  const MethodInfo method = MethodFor(request);
  return {
      .method = method,
      .encode =
          [request = std::move(request)](const RequestTag& tag) mutable {
            if constexpr (MethodOf<Request>::kInfo.retry == RetryPolicy::kWithRequestId) {
              request.clear_request_id();
              if (tag.session != 0) {
                request.mutable_request_id()->set_session(tag.session);
                request.mutable_request_id()->set_sequence(tag.sequence);
              } else if constexpr (std::is_same_v<Request, v1::CommitRequest>) {
                request.set_may_apply_twice(true);  // It is not sent again if it may have applied.
              }
            }
            return request.SerializeAsString();
          },
      .options = options,
      .uses_current_data = UsesData(method)};
}

template <typename Response>
Reply<Response> Client::Parse(const Reply<RetryLoop::Answer>& answer) {
  if (!answer) {
    return answer.error();
  }
  Response response;
  if (!response.ParseFromString(answer->response)) {
    return Failure{FailureKind::kServer, answer->endpoint + ": malformed response"};
  }
  return response;
}

template <typename Request>
Reply<ResponseTo<Request>> Client::Call(const Request& request, const CallOptions& options,
                                        std::string* answered_by) {
  const Reply<RetryLoop::Answer> answer = retry_loop_->Await(MakeSpec(request, options));
  if (answer && answered_by != nullptr) {
    *answered_by = answer->endpoint;
  }
  return Parse<ResponseTo<Request>>(answer);
}

template <typename Request>
void Client::Start(Request request, const CallOptions& options,
                   std::function<void(Reply<ResponseTo<Request>>)> done) {
  retry_loop_->Start(MakeSpec(std::move(request), options),
                     [done = std::move(done)](const Reply<RetryLoop::Answer>& answer) {
                       done(Parse<ResponseTo<Request>>(answer));
                     });
}

}  // namespace firn::client
