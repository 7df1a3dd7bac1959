// SPDX-License-Identifier: Apache-2.0
#include "scan.h"

#include <cstddef>
#include <cstdint>

namespace firn::node {
namespace {

constexpr std::size_t kStepBytesMax = std::size_t{1} << 20;

bool IsText(const Napi::Object& options, const char* name) {
  return options.Get(name).ToString().Utf8Value() == "utf8";
}

ScanOptions OptionsOf(const Range& range, const Napi::Object& options, const Snapshot* snapshot) {
  ScanOptions scan;
  scan.lower = range.lower;
  scan.upper = range.upper;
  scan.snapshot = snapshot;
  scan.fill_cache = options.Get("fillCache").ToBoolean();
  return scan;
}

}  // namespace

Napi::Function Scan::Define(Napi::Env env) {
  return DefineClass(env, "Scan",
                     {InstanceMethod<&Scan::Next>("next"), InstanceMethod<&Scan::Seek>("seek"),
                      InstanceMethod<&Scan::Close>("close")});
}

void Scan::Begin(const Database& database, const Napi::Object& options, const Snapshot* snapshot,
                 std::shared_ptr<WorkQueue> queue) {
  Range range(options);
  Iterator iterator = database.NewIterator(OptionsOf(range, options, snapshot));
  state_ = std::make_shared<State>(State{.iterator = std::move(iterator),
                                         .range = std::move(range),
                                         .reverse = options.Get("reverse").ToBoolean(),
                                         .keys = options.Get("keys").ToBoolean(),
                                         .values = options.Get("values").ToBoolean()});
  queue_ = std::move(queue);
  key_as_text_ = IsText(options, "keyEncoding");
  value_as_text_ = IsText(options, "valueEncoding");
}

// Positions the iterator before a step. Step treats a seek outside the range as the end.
Result<void> Scan::Position(State& state) {
  if (const std::optional<std::string> target = std::exchange(state.target, {})) {
    state.has_begun = true;
    state.reverse ? state.iterator.SeekForPrev(*target) : state.iterator.Seek(*target);
  } else if (!std::exchange(state.has_begun, true)) {
    state.reverse ? state.iterator.SeekToLast() : state.iterator.SeekToFirst();
  }
  return state.iterator.status();
}

Result<void> Scan::Step(State& state, std::size_t count, Entries& entries) {
  if (state.target && !state.range.Holds(*state.target)) {
    return {};
  }
  if (Result<void> positioned = Position(state); !positioned) {
    return positioned;
  }
  Iterator& iterator = state.iterator;
  std::size_t bytes = 0;
  while (iterator.valid() && entries.size() < count && bytes < kStepBytesMax) {
    entries.emplace_back(state.keys ? iterator.key() : std::string_view(),
                         state.values ? iterator.value() : std::string_view());
    bytes += entries.back().first.size() + entries.back().second.size();
    state.reverse ? iterator.Prev() : iterator.Next();
  }
  return iterator.status();
}

Napi::Value Scan::Next(const Napi::CallbackInfo& info) {
  const std::shared_ptr<State> state = Use();
  const auto entries = std::make_shared<Entries>();
  const std::size_t count = info[0].ToNumber().Uint32Value();
  return queue_->Add(
      info.Env(),
      {.run = [state, count, entries] { return Step(*state, count, *entries); },
       .answer = [entries, keys = state->keys, values = state->values, key_as_text = key_as_text_,
                  value_as_text = value_as_text_](Napi::Env env) -> Napi::Value {
         const Napi::Array answer = Napi::Array::New(env, entries->size());
         std::uint32_t index = 0;
         for (const auto& [key, value] : *entries) {
           const Napi::Array entry = Napi::Array::New(env, 2);
           entry.Set(0U, keys ? ValueOf(env, key, key_as_text) : env.Undefined());
           entry.Set(1U, values ? ValueOf(env, value, value_as_text) : env.Undefined());
           answer.Set(index++, entry);
         }
         return answer;
       }});
}

void Scan::Seek(const Napi::CallbackInfo& info) { Use()->target = BytesOf(info[0]); }

}  // namespace firn::node
