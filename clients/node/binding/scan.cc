// SPDX-License-Identifier: Apache-2.0
#include "scan.h"

#include <chrono>
#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "classes.h"
#include "values.h"

namespace firn::node {
namespace {

struct ScannedEntry {
  std::string key;
  std::string value;
  std::optional<std::chrono::system_clock::time_point> expires;
};
using Entries = std::vector<ScannedEntry>;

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
  if (state.target &&
      (state.target < range.lower || (range.upper && state.target >= range.upper))) {
    return entries;
  }
  Result<Iterator>& opened = state.iterator->Get();
  if (!opened) {
    return opened.error();
  }
  Iterator& iterator = *opened;
  for (std::size_t bytes = 0; entries.size() < count && bytes < kStepBytesMax;) {
    Advance(state, iterator);
    if (!iterator.valid()) {
      break;
    }
    entries.push_back({std::string(state.keys ? iterator.key() : std::string_view()),
                       std::string(iterator.value()),
                       state.expiry ? iterator.expires() : std::nullopt});
    bytes += entries.back().key.size() + entries.back().value.size();
  }
  const Result<void> status = iterator.status();
  return status ? Result<Entries>(std::move(entries)) : status.error();
}

}  // namespace

Result<Iterator> CheckOpened(Iterator iterator) {
  const Result<void> status = iterator.status();
  return status ? Result<Iterator>(std::move(iterator)) : status.error();
}

ScanState::ScanState(const Napi::Object& given)
    : options(RangeOf(given)),
      keys(given.Get("keys").ToBoolean()),
      values(given.Get("values").ToBoolean()),
      expiry(given.Get("expiry").StrictEquals(Napi::Boolean::New(given.Env(), true))),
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
    pair.Set(0U, scan->keys ? ValueOf(env, entry.key, scan->key_as_text) : env.Undefined());
    pair.Set(1U, scan->values ? ValueOf(env, entry.value, scan->value_as_text) : env.Undefined());
    if (scan->expiry) {
      pair.Set(2U, DateOf(env, entry.expires));
    }
    return pair;
  };
  return queue_->AddWithValue(
      Env(), [scan = state(), count] { return Step(*scan, count); },
      [convert](Napi::Env env, const auto& entries) { return ArrayOf(env, entries, convert); });
}

void Scan::Seek(const Napi::CallbackInfo& info) { state()->target = BytesOf(info[0]); }

void Scan::Close(const Napi::CallbackInfo& /*info*/) { state_ = nullptr; }

}  // namespace firn::node
