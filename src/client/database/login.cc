// SPDX-License-Identifier: Apache-2.0
#include "client/database/login.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/database/call_specs.h"
#include "client/database/discovery.h"
#include "client/database/requests.h"
#include "client/database/responses.h"

namespace firn::client {
namespace {

// A login is kept alive by its call in flight.
class PasswordLogin : public std::enable_shared_from_this<PasswordLogin> {
 public:
  PasswordLogin(const LoginSetup& setup, std::chrono::milliseconds timeout, Tokens::Callback done)
      : setup_(setup), deadline_(setup.clock.Now() + timeout), done_(std::move(done)) {}

  void AskNextMember() {
    if (asked_ == members_.size()) {
      return done_(failure_);
    }
    Start(SpecOf(kStatusMethod, "", {.endpoint = members_[asked_++]}), &PasswordLogin::OnStatus);
  }

 private:
  using Step = void (PasswordLogin::*)(const RetryLoop::Answer&);

  // Covers the hashing, and the two seconds by which a member delays logins after failed ones.
  static constexpr std::chrono::milliseconds kStepTimeMax{5'000};

  void Start(CallSpec spec, Step next) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline_ - setup_.clock.Now());
    if (left.count() <= 0) {
      return done_(Failure{FailureKind::kUnavailable, failure_.context});
    }
    spec.options.timeout = std::min(left, kStepTimeMax);
    spec.review = [](const Attempt& attempt, Diagnosis& diagnosis) {
      diagnosis.remedy = Remedy::kGiveUp;
      if (attempt.code == rpc::RpcCode::kUnknown) {  // Such as for a user without a password.
        diagnosis.kind = FailureKind::kRefused;
      }
    };
    setup_.loop.Start(std::move(spec),
                      [self = shared_from_this(), next](const Reply<RetryLoop::Answer>& reply) {
                        reply ? (*self.*next)(*reply) : self->OnFailure(reply.error());
                      });
  }

  void OnStatus(const RetryLoop::Answer& answer) {
    const Result<DecodedStatus> status = DecodeStatus(answer.response);
    const std::string port = status ? LoginEndpointOf(setup_.url, answer.endpoint, *status) : "";
    if (port.empty()) {
      return AskNextMember();
    }
    Start(SpecOf(kLoginMethod, EncodeAuthenticate(setup_.url.user, setup_.url.password),
                 {.endpoint = port}),
          &PasswordLogin::OnToken);
  }

  void OnToken(const RetryLoop::Answer& answer) {
    const Result<std::string_view> token = DecodeLogin(answer.response);
    if (!token) {
      return done_(Failure{FailureKind::kServer, answer.endpoint + ": " + token.error().context});
    }
    done_(std::make_shared<const std::string>(*token));
  }

  void OnFailure(const Failure& failure) {
    if (failure.Has(WireCause::kAuthDisabled)) {
      return done_(std::make_shared<const std::string>());
    }
    if (failure.kind != FailureKind::kUnavailable) {
      return done_(failure);
    }
    failure_ = {failure.kind, failure.context + "; a password needs a member's --etcd-listen port"};
    AskNextMember();
  }

  const LoginSetup setup_;
  const std::chrono::nanoseconds deadline_;
  const Tokens::Callback done_;
  const std::vector<std::string> members_ = setup_.loop.endpoints();
  std::size_t asked_ = 0;
  Failure failure_{FailureKind::kRefused,
                   "no member takes passwords: start one with --etcd-listen, with TLS only if the "
                   "URL has it, or use a token or a client certificate"};
};

}  // namespace

void StartLogin(const LoginSetup& setup, std::chrono::milliseconds timeout, Tokens::Callback done) {
  std::make_shared<PasswordLogin>(setup, timeout, std::move(done))->AskNextMember();
}

}  // namespace firn::client
