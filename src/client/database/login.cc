// SPDX-License-Identifier: Apache-2.0
#include "client/database/login.h"

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "client/database/call_specs.h"
#include "client/database/requests.h"
#include "client/database/responses.h"

namespace firn::client {
namespace {

// Covers the hashing, and the two seconds by which a member delays logins after failed ones.
constexpr std::chrono::milliseconds kLoginAttemptTime{5'000};

// etcd's API refuses a user without a password with UNKNOWN, which would be retried.
void ReviewLogin(const Attempt& attempt, Diagnosis& diagnosis) {
  if (attempt.code == rpc::RpcCode::kUnknown) {
    diagnosis = {.remedy = Remedy::kGiveUp, .kind = FailureKind::kRefused};
  }
}

Reply<Tokens::Token> TokenOf(const Reply<RetryLoop::Answer>& answer) {
  if (!answer) {
    // A member without this method lacks DatabaseService too, which the call itself then reports.
    const Failure& failure = answer.error();
    if (failure.cause == rpc::Cause::kUsersDisabled ||
        failure.cause == rpc::Cause::kUnknownMethod) {
      return std::make_shared<const std::string>();
    }
    return failure;
  }
  const Result<std::string_view> token = DecodeLogin(answer->response);
  if (!token) {
    return Failure{FailureKind::kServer, answer->endpoint + ": " + token.error().context};
  }
  return std::make_shared<const std::string>(*token);
}

void StartLogin(const ClusterUrl& url, RetryLoop& loop, std::chrono::milliseconds timeout,
                Tokens::Callback done) {
  CallSpec spec =
      SpecOf(kLoginMethod, EncodeAuthenticate(url.user, url.password), {.timeout = timeout});
  spec.review = ReviewLogin;
  spec.attempt_time_min = kLoginAttemptTime;
  loop.Start(std::move(spec), [done = std::move(done)](const Reply<RetryLoop::Answer>& answer) {
    done(TokenOf(answer));
  });
}

}  // namespace

decltype(ClientOptions::log_in) LoginOf(const ClusterUrl& url) {
  if (url.user.empty()) {
    return nullptr;
  }
  return std::bind_front(StartLogin, url);
}

}  // namespace firn::client
