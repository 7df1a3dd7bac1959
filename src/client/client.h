// SPDX-License-Identifier: Apache-2.0
//
// The program's client of a cluster. Given any node's address, it finds the leader, survives
// failover and applies each write once. Requests and responses are the messages of proto/firn/v1.
//
// Thread-safe. Except for Start, calls block until they succeed, fail permanently or time out.
// Connections are opened on first use.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/backup_stream.h"
#include "client/calls/failure.h"
#include "client/calls/options.h"
#include "client/calls/retry_loop.h"
#include "client/methods.h"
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

  // The backup contains every write acknowledged before the first Next.
  BackupStream Backup(const CallOptions& options = {}) { return {retry_loop_, options}; }

  // Decides a write that failed with kUnknownOutcome, here or in another client of this user. This
  // client settles its own before any later call for data.
  Reply<WriteOutcome> Settle(const WriteId& id, const CallOptions& options = {});
  std::vector<WriteId> UnsettledWrites() { return retry_loop_->unknown_writes().ListUnsettled(); }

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

  const std::shared_ptr<RetryLoop> retry_loop_;  // Shared with backups.
};

template <typename Request>
CallSpec Client::MakeSpec(Request request, const CallOptions& options) {
  const MethodInfo method = MethodFor(request);
  const bool uses_current_data = UsesCurrentData(request);
  return {.method = method,
          .encode =
              [request = std::move(request)](const RequestTag& tag) mutable {
                if constexpr (MethodOf<Request>::kInfo.retry == RetryPolicy::kWithRequestId) {
                  if (tag.session != 0) {  // A lookup of a keyspace has none.
                    request.mutable_request_id()->set_session(tag.session);
                    request.mutable_request_id()->set_sequence(tag.sequence);
                  }
                }
                return request.SerializeAsString();
              },
          .options = options,
          .uses_current_data = uses_current_data};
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
