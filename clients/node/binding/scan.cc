// SPDX-License-Identifier: Apache-2.0
#include "scan.h"

#include <utility>

#include "classes.h"
#include "values.h"

namespace firn::node {

Napi::Function Scan::Define(Napi::Env env) {
  return DefineClass(env, "Scan",
                     {InstanceMethod<&Scan::Next>("next"), InstanceMethod<&Scan::Seek>("seek"),
                      InstanceMethod<&Scan::Close>("close")});
}

Napi::Object Scan::NewClosed(Napi::Env env) { return Classes::Of(env).scan.New({}); }

Napi::Object Scan::New(const Napi::Object& given, Setup setup) {
  const Napi::Env env = given.Env();
  const Napi::Object object = NewClosed(env);
  Scan& scan = *Unwrap(object);
  scan.range_ = RangeOf(given);
  scan.range_.fill_cache = given.Get("fillCache").ToBoolean();
  scan.format_ = {.keys = given.Get("keys").ToBoolean(),
                  .values = given.Get("values").ToBoolean(),
                  .expiry = given.Get("expiry").StrictEquals(Napi::Boolean::New(env, true)),
                  .key_as_text = BytesOf(given.Get("keyEncoding")) == "utf8",
                  .value_as_text = BytesOf(given.Get("valueEncoding")) == "utf8"};
  scan.queue_ = std::move(setup.steps);
  scan.blocks_ = setup.blocks;
  scan.token_ = setup.token;
  scan.cursor_ = setup.source.Scan(std::move(setup.keyspace), scan.range_,
                                   scan.format_.values ? ReadMode::kValues : ReadMode::kKeysOnly);
  if (setup.opens != nullptr) {  // The first step reports a failure.
    setup.opens->Post(env, {.task = scan.cursor_->Open()});
  }
  return object;
}

Napi::Value Scan::Format::operator()(Napi::Env env, const async::Row& row) const {
  const Napi::Array entry = Napi::Array::New(env, 2);
  const Napi::Value value = values ? ValueOf(env, row.value, value_as_text) : env.Undefined();
  const bool has_key = keys || (values && value_as_text && !value.IsString());  // For the refusal.
  entry.Set(0U, has_key ? ValueOf(env, row.key, key_as_text) : env.Undefined());
  entry.Set(1U, value);
  if (expiry) {
    entry.Set(2U, DateOf(env, row.expires));
  }
  return entry;
}

const std::shared_ptr<async::Cursor>& Scan::cursor() const {
  return CheckOpen(Env(), &cursor_, "LEVEL_ITERATOR_NOT_OPEN");
}

// A seek outside the range counts as the end.
Work Scan::NewStep(std::size_t rows) {
  const std::shared_ptr<async::Cursor>& own = cursor();
  const auto convert = [format = format_](Napi::Env env, const async::Rows& read) {
    return ArrayOf(env, read, format);
  };
  if (target_ && (target_ < range_.lower || (range_.upper && target_ >= range_.upper))) {
    return WorkWithValue(ReadyTask<async::Rows>(async::Rows()), convert);
  }
  const async::Cursor::Step step{rows, std::exchange(target_, {})};
  return blocks_ ? WorkWithValue([own, step] { return own->ReadOnThisThread(step); }, convert)
                 : WorkWithValue(own->Read(step), convert);
}

Napi::Value Scan::Next(const Napi::CallbackInfo& info) {  // count
  Work step = NewStep(info[0].ToNumber().Uint32Value());
  step.token = token_.lock();
  return queue_->Add(Env(), std::move(step));
}

void Scan::Seek(const Napi::CallbackInfo& info) {
  cursor();
  target_ = BytesOf(info[0]);
}

}  // namespace firn::node
