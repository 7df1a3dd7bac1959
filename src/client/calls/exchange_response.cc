// SPDX-License-Identifier: Apache-2.0
#include "client/calls/exchange_response.h"

#include <algorithm>
#include <iterator>
#include <protozero/pbf_reader.hpp>

namespace firn::client {
namespace {

constexpr std::uint32_t NumberField(unsigned field) {
  return protozero::tag_and_type(field, protozero::pbf_wire_type::varint);
}

constexpr std::uint32_t BytesField(unsigned field) {
  return protozero::tag_and_type(field, protozero::pbf_wire_type::length_delimited);
}

std::string_view TakeView(protozero::pbf_reader& message) {
  const protozero::data_view view = message.get_view();
  return {view.data(), view.size()};
}

template <typename Enum>
Enum TakeEnum(protozero::pbf_reader& message, Enum last, Enum if_newer) {
  const std::uint64_t number = message.get_uint64();
  return number <= static_cast<std::uint64_t>(last) ? static_cast<Enum>(number) : if_newer;
}

void ParseErrorDetail(protozero::pbf_reader message, ErrorDetail& detail) {
  constexpr unsigned kReason = 1, kLeaderAddress = 3, kRetryAfter = 4, kCause = 5, kEffect = 6;
  constexpr auto kLastCause = static_cast<rpc::Cause>(std::size(rpc::kCauses) - 1);
  while (message.next()) {
    switch (message.tag_and_type()) {
      case NumberField(kReason):
        detail.reason = TakeEnum(message, Reason::kChangesLost, Reason::kUnspecified);
        break;
      case BytesField(kLeaderAddress): detail.leader_address = TakeView(message); break;
      case NumberField(kRetryAfter): detail.retry_after_ms = message.get_uint64(); break;
      case NumberField(kCause):
        detail.cause = TakeEnum(message, kLastCause, rpc::Cause::kUnspecified);
        break;
      case NumberField(kEffect):
        detail.effect =
            TakeEnum(message, rpc::Effect::kNeverApplied, rpc::Effect::kPossiblyApplied);
        break;
      default: message.skip();
    }
  }
}

ExchangeOutcome ParseOutcome(protozero::pbf_reader message) {
  constexpr unsigned kIndex = 1, kResponse = 2, kFailure = 3;
  ExchangeOutcome outcome;
  while (message.next()) {
    switch (message.tag_and_type()) {
      case NumberField(kIndex): outcome.index = message.get_uint32(); break;
      case BytesField(kResponse): outcome.response = TakeView(message); break;
      case BytesField(kFailure): outcome.failure = TakeView(message); break;
      default: message.skip();
    }
  }
  return outcome;
}

bool AreFinal(const std::vector<ExchangeOutcome>& commits) {
  for (std::uint32_t index = 0; const ExchangeOutcome& commit : commits) {
    const bool is_final =
        commit.response || (commit.failure && DecodeFailure(*commit.failure).detail.effect ==
                                                  rpc::Effect::kNeverApplied);
    if (commit.index != index++ || !is_final) {
      return false;
    }
  }
  return true;
}

}  // namespace

Attempt MalformedOutcomes() {
  return {.code = rpc::RpcCode::kInternal,
          .text = "malformed response: the outcome of a commit is missing or unknown",
          .has_begun = true};
}

Attempt DecodeFailure(std::string_view bytes) try {
  constexpr unsigned kCode = 1, kMessage = 2, kDetail = 3;
  Attempt attempt{.detail = {.effect = rpc::Effect::kPossiblyApplied}, .has_begun = true};
  for (protozero::pbf_reader message(bytes.data(), bytes.size()); message.next();) {
    switch (message.tag_and_type()) {
      case NumberField(kCode):
        attempt.code = TakeEnum(message, rpc::RpcCode::kUnauthenticated, rpc::RpcCode::kUnknown);
        break;
      case BytesField(kMessage): attempt.text = TakeView(message); break;
      case BytesField(kDetail): ParseErrorDetail(message.get_message(), attempt.detail); break;
      default: message.skip();
    }
  }
  return attempt.code == rpc::RpcCode::kOk ? MalformedOutcomes() : attempt;
} catch (const protozero::exception&) {
  return MalformedOutcomes();
}

ExchangeResponse DecodeExchangeResponse(std::string_view bytes) try {
  constexpr unsigned kReads = 1, kCommits = 2, kCommitsFailure = 3;
  ExchangeResponse response;
  for (protozero::pbf_reader message(bytes.data(), bytes.size()); message.next();) {
    switch (message.tag_and_type()) {
      case BytesField(kReads): response.reads.push_back(ParseOutcome(message.get_message())); break;
      case BytesField(kCommits):
        response.commits.push_back(ParseOutcome(message.get_message()));
        break;
      case BytesField(kCommitsFailure):
        response.commits_failure = DecodeFailure(TakeView(message));
        break;
      default: message.skip();
    }
  }
  std::ranges::sort(response.commits, {}, &ExchangeOutcome::index);
  if (!AreFinal(response.commits)) {
    response.commits.clear();
    response.commits_failure = MalformedOutcomes();
  }
  return response;
} catch (const protozero::exception&) {
  return {.commits_failure = MalformedOutcomes()};
}

}  // namespace firn::client
