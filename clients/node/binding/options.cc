// SPDX-License-Identifier: Apache-2.0
#include "options.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "db/option_field.h"
#include "db/option_table.h"
#include "db/option_values.h"
#include "dispatcher.h"
#include "firn/resources.h"
#include "values.h"
#include "work.h"

namespace firn::node {
namespace {

std::string CamelCase(std::string_view name) {
  std::string text;
  char previous = 0;
  for (const char c : name) {
    if (c != '_') {
      text += previous == '_' && c >= 'a' ? static_cast<char>(c - 'a' + 'A') : c;
    }
    previous = c;
  }
  return text;
}

bool IsByteArray(const Napi::Value& value) {
  return value.IsTypedArray() && value.As<Napi::TypedArray>().TypedArrayType() == napi_uint8_array;
}

bool Assign(const OptionField& field, const Napi::Value& value) {
  if (value.IsBoolean()) {
    return field.Set(value.ToBoolean().Value());
  }
  if (value.IsBigInt()) {
    bool is_exact = false;
    const std::uint64_t number = value.As<Napi::BigInt>().Uint64Value(&is_exact);
    return is_exact && field.Set(number);
  }
  if (field.type() == OptionType::kDuration) {
    std::uint64_t count = 0;
    return value.IsNumber() && OptionField(&count).Set(value.ToNumber().DoubleValue()) &&
           field.Set(std::chrono::milliseconds(count));
  }
  if (value.IsNumber()) {
    return field.Set(value.ToNumber().DoubleValue());
  }
  return (value.IsString() || IsByteArray(value)) && field.Set(BytesOf(value));
}

Napi::Error InvalidValue(const OptionRow& row, const OptionField& field, const Napi::Value& value) {
  const std::string name = CamelCase(row.name);
  const bool is_count =
      field.type() == OptionType::kUnsigned || field.type() == OptionType::kDuration;
  if (is_count && row.range && value.IsNumber()) {
    return ErrorOf(
        value.Env(),
        {ErrorCode::kInvalidArgument,
         "option " + name + " is " + BytesOf(value) + ", must be an integer in the range " +
             FormatReal(row.range->min) + " to " + FormatReal(row.range->max)});
  }
  return Napi::TypeError::New(value.Env(),
                              "The option '" + name + "' must be " +
                                  (is_count ? "a non-negative integer" : field.DescribeType()));
}

}  // namespace

OpenOptions OpenOptionsOf(const Napi::Object& given) {
  OpenOptions options;
  for (const OptionRow& row : OptionTable()) {
    const OptionField field = row.field(options.values());
    const Napi::Value value = given.Get(CamelCase(row.name));
    // Programs for 0.3.0, which ignores most of these names, may pass null.
    const bool is_unset = value.IsUndefined() || (value.IsNull() && row.scope == OptionScope::kAll);
    if (!is_unset && !Assign(field, value)) {
      throw InvalidValue(row, field, value);
    }
  }
  if (const Napi::Value resources = given.Get("resources"); resources.IsExternal()) {
    options.options().resources =
        *resources.As<Napi::External<std::shared_ptr<Resources>>>().Data();
  }
  options.values().is_interrupted = Dispatcher::IsJobInterrupted;
  options.values().call_age = CallAge;
  return options;
}

Napi::Value NewResources(const Napi::CallbackInfo& info) {
  using Shared = std::shared_ptr<Resources>;
  const Options limits = OpenOptionsOf(info[0].As<Napi::Object>()).options();
  auto shared = std::make_unique<Shared>(
      Resources::Make(limits.memory_budget_bytes, limits.background_threads));
  return Napi::External<Shared>::New(info.Env(), shared.release(),
                                     [](Napi::Env, Shared* held) { delete held; });
}

KeyspaceOptions KeyspaceOptionsOf(const Napi::Object& given) {
  KeyspaceOptions options;
  for (const std::string_view name : {"compression", "expire_after"}) {
    const std::optional<OptionField> field = FindOption(options, name);
    const Napi::Value value = given.Get(CamelCase(name));
    if (field && !value.IsUndefined() && !Assign(*field, value)) {
      throw InvalidValue({.name = name}, *field, value);
    }
  }
  return options;
}

Napi::Array OptionNames(Napi::Env env) {
  return ArrayOf(env, OptionTable(),
                 [](Napi::Env, const OptionRow& row) { return CamelCase(row.name); });
}

StoreAddress StoreAddressOf(const Napi::Value& url, const Napi::Object& given) {
  StoreAddress address{.url = BytesOf(url)};
  if (const Napi::Value key = given.Get("archiveKey"); !key.IsUndefined()) {
    if (!IsByteArray(key)) {
      throw Napi::TypeError::New(given.Env(),
                                 "The option 'archiveKey' must be a Buffer of 32 bytes");
    }
    address.key = BytesOf(key);
  }
  if (const Napi::Value path = given.Get("archiveKeyFile"); !path.IsUndefined()) {
    if (!path.IsString()) {
      throw Napi::TypeError::New(given.Env(), "The option 'archiveKeyFile' must be a string");
    }
    address.key_file = BytesOf(path);
  }
  return address;
}

Napi::Value CheckGivenOptions(const Napi::CallbackInfo& info) {
  const auto given = info[0].As<Napi::Object>();
  OpenOptionsOf(given);
  const bool needs_archive = std::ranges::any_of(OptionTable(), [&](const OptionRow& row) {
    return row.scope == OptionScope::kArchive && !given.Get(CamelCase(row.name)).IsUndefined();
  });
  const bool has_key = StoreAddressOf(info.Env().Undefined(), given).has_key();
  return Napi::Boolean::New(info.Env(), needs_archive || has_key);
}

}  // namespace firn::node
