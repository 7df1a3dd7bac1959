// SPDX-License-Identifier: Apache-2.0
//
// Describes one call to the retry loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "client/calls/method_info.h"
#include "client/calls/options.h"
#include "client/calls/retry_policy.h"
#include "client/calls/sessions.h"
#include "client/calls/transport.h"

namespace firn::client {

struct CallSpec {
  MethodInfo method;
  // Serializes the request with this id. Called again only if a new session changes the id.
  std::function<std::string(const RequestTag&)> encode;
  CallOptions options{};
  // If set, replaces Transport::Send for each attempt.
  std::function<void(OutgoingRequest, std::function<void(Attempt)>)> send{};
  // If it returns true, Await fails with kUnavailable, or kUnknownOutcome if the call may have
  // written.
  InterruptCheck is_interrupted = nullptr;
  // If set, sees each failed attempt, and may change its diagnosis.
  std::function<void(const Attempt&, Diagnosis&)> review{};
  // The deadline starts anew whenever the leader says that the request waits behind a hold.
  bool waits_for_holds = false;
  // For such a write. It needs a place among the HeldWrites from its start, or only once it is
  // told to wait, or never, because its commit ends a hold for which those may be waiting.
  enum class Place : std::uint8_t { kAtOnce, kWhenHeld, kNever };
  Place needs_place = Place::kWhenHeld;
  bool ends_at_drain = false;
  // It reads or writes current data, so it is sent only after the unknown writes are settled.
  bool uses_current_data = false;
  std::chrono::milliseconds attempt_time_min{0};  // For a method that a healthy node delays.
  // If this exceeds the call's timeout, an attempt may use it while a transfer makes progress.
  std::chrono::milliseconds transfer_timeout{0};
  std::optional<std::uint64_t> only_cluster{};  // The call fails once this cluster is replaced.
  std::chrono::nanoseconds time_spent{0};       // The call began this much earlier.
  // Its request id stands for the commits of an Exchange, so its write ID names the first of them.
  bool has_commit_list = false;
  // For a `send` that uses a CancelFlag of its own. It runs after the call's flag is set.
  std::function<void()> on_cancel{};
};

// The context of a failure after an interrupt or a drain.
inline constexpr const char* kInterrupted = "the call was interrupted";

}  // namespace firn::client
