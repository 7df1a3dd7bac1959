// SPDX-License-Identifier: Apache-2.0
#include "scan.h"

#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "classes.h"
#include "values.h"

namespace firn::node {
namespace {

using Entries = std::vector<std::pair<std::string, std::string>>;

// Moves to the next entry to return.
void Advance(ScanState& state, Iterator& iterator) {
  const bool reverse = state.options.reverse;
  const bool has_started = std::exchange(state.started, true);
  if (!has_started && !state.values) {
    iterator.SkipValues();
  }
  if (const std::optional<std::string> target = std::exchange(state.target, {})) {
    reverse ? iterator.SeekForPrev(*target) : iterator.Seek(*target);
  } else if (!has_started) {
    reverse ? iterator.SeekToLast() : iterator.SeekToFirst();
  } else if (iterator.valid()) {
    reverse ? iterator.Prev() : iterator.Next();
  }
}

// Stops on the last entry that it returns, because a transaction conflicts with writes to every key
// that its iterator has reached. A seek outside the range counts as the end.
Result<Entries> Step(ScanState& state, std::size_t count) {
  constexpr std::size_t kStepBytesMax = std::size_t{1} << 20;
  const ScanOptions& range = state.options;
  Entries entries;
  if (!state.iterator || (state.target && (state.target < range.lower ||
                                           (range.upper && state.target >= range.upper)))) {
    return entries;
  }
  Iterator& iterator = *state.iterator;
  for (std::size_t bytes = 0; entries.size() < count && bytes < kStepBytesMax;) {
    Advance(state, iterator);
    if (!iterator.valid()) {
      break;
    }
    entries.emplace_back(state.keys ? iterator.key() : std::string_view(), iterator.value());
    bytes += entries.back().first.size() + entries.back().second.size();
  }
  const Result<void> status = iterator.status();
  return status ? Result<Entries>(std::move(entries)) : status.error();
}

}  // namespace

ScanState::ScanState(const Napi::Object& given)
    : options(RangeOf(given)),
      keys(given.Get("keys").ToBoolean()),
      values(given.Get("values").ToBoolean()),
      key_as_text(BytesOf(given.Get("keyEncoding")) == "utf8"),
      value_as_text(BytesOf(given.Get("valueEncoding")) == "utf8") {
  options.fill_cache = given.Get("fillCache").ToBoolean();
}

Napi::Function Scan::Define(Napi::Env env) {
  return DefineClass(env, "Scan",
                     {InstanceMethod<&Scan::Next>("next"), InstanceMethod<&Scan::Seek>("seek"),
                      InstanceMethod<&Scan::Close>("close")});
}

Napi::Object Scan::New(Napi::Env env, std::shared_ptr<ScanState> state,
                       std::shared_ptr<WorkQueue> queue) {
  const Napi::Object object = Classes::Of(env).scan.New({});
  Scan& scan = *Unwrap(object);
  scan.state_ = std::move(state);
  scan.queue_ = std::move(queue);
  return object;
}

const std::shared_ptr<ScanState>& Scan::state() const {
  return CheckOpen(Env(), &state_, "LEVEL_ITERATOR_NOT_OPEN");
}

Napi::Value Scan::Next(const Napi::CallbackInfo& info) {  // count
  const std::size_t count = info[0].ToNumber().Uint32Value();
  const auto convert = [scan = state()](Napi::Env env, const auto& entry) {
    const Napi::Array pair = Napi::Array::New(env, 2);
    pair.Set(0U, scan->keys ? ValueOf(env, entry.first, scan->key_as_text) : env.Undefined());
    pair.Set(1U, scan->values ? ValueOf(env, entry.second, scan->value_as_text) : env.Undefined());
    return pair;
  };
  return queue_->AddWithValue(
      Env(), [scan = state(), count] { return Step(*scan, count); },
      [convert](Napi::Env env, const auto& entries) { return ArrayOf(env, entries, convert); });
}

void Scan::Seek(const Napi::CallbackInfo& info) { state()->target = BytesOf(info[0]); }

void Scan::Close(const Napi::CallbackInfo& /*info*/) { state_ = nullptr; }

}  // namespace firn::node
