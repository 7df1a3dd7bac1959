// SPDX-License-Identifier: Apache-2.0
#include "options.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>

#include "db/option_field.h"
#include "db/option_values.h"
#include "failure.h"
#include "firn/resources.h"
#include "gil.h"
#include "values.h"

namespace firn::python {
namespace {

std::chrono::milliseconds CastDuration(const py::handle& value) {
  const double seconds = py::hasattr(value, "total_seconds")
                             ? Call(value.attr("total_seconds")).cast<double>()
                             : value.cast<double>();
  constexpr double kCountMax = 9e18;
  if (!(std::abs(seconds) < kCountMax)) {
    throw py::value_error("the duration in seconds is out of range");
  }
  // A huge number of seconds means "for ever", and so does the largest number of milliseconds.
  const double count = std::clamp(std::ceil(seconds * 1000), -kCountMax, kCountMax);
  return std::chrono::milliseconds(static_cast<std::int64_t>(count));
}

OptionValue CastOption(const py::handle& value, OptionType type) {
  switch (type) {
    case OptionType::kBoolean: return value.cast<bool>();
    case OptionType::kUnsigned: return value.cast<std::uint64_t>();
    case OptionType::kSigned: return static_cast<double>(value.cast<std::int64_t>());
    case OptionType::kReal: return value.cast<double>();
    case OptionType::kDuration: return CastDuration(value);
    case OptionType::kEnum:
    case OptionType::kString: break;
  }
  return value.cast<std::string>();
}

void Parse(const py::handle& value, const OptionField& field) {
  const bool is_unset = field.is_optional() && value.is_none();
  if (field.Set(is_unset ? OptionValue() : CastOption(value, field.type()))) {
    return;
  }
  if (field.type() == OptionType::kEnum) {
    throw Failure({ErrorCode::kInvalidArgument,
                   "'" + value.cast<std::string>() + "' is not " + field.DescribeType()});
  }
  throw py::cast_error();
}

// `find` returns the field of a name, or nothing.
template <typename Find>
void ParseArguments(const py::kwargs& arguments, const Find& find) {
  // A conversion may run Python code, which must not change what is being iterated.
  const auto given = py::reinterpret_steal<py::kwargs>(PyDict_Copy(arguments.ptr()));
  for (const auto& argument : given) {
    const auto name = py::cast<std::string>(argument.first);
    const std::optional<OptionField> field = find(name);
    if (!field) {
      throw py::type_error("unknown option '" + name + "'");
    }
    try {
      Parse(argument.second, *field);
    } catch (const py::cast_error&) {
      throw py::type_error("option " + name + " cannot be " +
                           py::cast<std::string>(py::repr(argument.second)));
    }
  }
}

template <typename Struct>
Struct ParseOptions(const py::kwargs& arguments) {
  Struct options;
  ParseArguments(arguments, [&](const std::string& name) { return FindOption(options, name); });
  return options;
}

std::shared_ptr<Resources> TakeResources(const py::kwargs& arguments) {
  const py::object given = arguments.attr("pop")("resources", py::none());
  if (!given.is_none() && !py::isinstance<Resources>(given)) {
    throw py::type_error("option resources must be a firn.Resources, not " +
                         py::repr(given).cast<std::string>());
  }
  return given.cast<std::shared_ptr<Resources>>();
}

}  // namespace

std::chrono::milliseconds DurationOf(const py::handle& seconds) {
  try {
    return CastDuration(seconds);
  } catch (const py::cast_error&) {
    throw py::type_error("a duration is a number of seconds or a timedelta, not " +
                         py::cast<std::string>(py::repr(seconds)));
  }
}

ExpireAfter ExpireAfterOf(const py::handle& seconds_or_none) {
  if (seconds_or_none.is_none()) {
    return std::nullopt;
  }
  if (PyFloat_Check(seconds_or_none.ptr()) != 0 &&
      PyFloat_AsDouble(seconds_or_none.ptr()) == std::numeric_limits<double>::infinity()) {
    return kNeverExpires;
  }
  // 0 and -1 mean "never" in some stores, and "now" in others.
  const std::chrono::milliseconds lifetime = CastDuration(seconds_or_none);
  if (lifetime.count() <= 0) {
    throw Failure({ErrorCode::kInvalidArgument,
                   "expire_after must be above 0: pass math.inf for a permanent key, None for the "
                   "keyspace's lifetime, or delete the key"});
  }
  return lifetime;
}

OpenOptions OpenOptionsOf(const py::kwargs& arguments, std::initializer_list<OptionScope> scopes) {
  if (arguments.contains("change_retention") && arguments.contains("keep_changes_for")) {
    throw py::type_error("keep_changes_for is an alias of change_retention: pass only one");
  }
  OpenOptions options;
  options.values().is_interrupted = &ReleasedGil::IsInterrupted;
  options.options().resources = TakeResources(arguments);
  ParseArguments(arguments, [&](const std::string& name) {
    const OptionRow* const row = FindOptionRow(name);
    const bool applies = row != nullptr && (row->scope == OptionScope::kAll ||
                                            std::ranges::count(scopes, row->scope) > 0);
    return applies ? std::optional(row->field(options.values())) : std::nullopt;
  });
  return options;
}

bool HasOptionFor(const py::kwargs& arguments, OptionScope scope) {
  return std::ranges::any_of(OptionTable(), [&](const OptionRow& row) {
    return row.scope == scope && arguments.contains(std::string(row.name));
  });
}

StoreAddress TakeStoreAddress(const py::object& archive, const py::kwargs& arguments,
                              const std::string& key_name) {
  StoreAddress address{.url = PathOf(archive)};
  if (const py::object key = arguments.attr("pop")(key_name, py::none()); !key.is_none()) {
    if (!py::isinstance<py::bytes>(key) && !py::isinstance<py::bytearray>(key)) {
      throw py::type_error(key_name + " must be 32 bytes; pass a path as " + key_name + "_file");
    }
    address.key = key.cast<std::string>();
  }
  if (const py::object path = arguments.attr("pop")(key_name + "_file", py::none());
      !path.is_none()) {
    address.key_file = PathOf(path);
  }
  return address;
}

MutableOptions MutableOptionsOf(const py::kwargs& arguments) {
  return ParseOptions<MutableOptions>(arguments);
}

ScrubOptions ScrubOptionsOf(const py::kwargs& arguments) {
  return ParseOptions<ScrubOptions>(arguments);
}

KeyspaceOptions KeyspaceOptionsOf(const py::kwargs& arguments) {
  return ParseOptions<KeyspaceOptions>(arguments);
}

WriteOptions WriteOptionsOf(const py::handle& durability, const py::handle& expire_after) {
  WriteOptions options;
  if (!durability.is_none()) {
    Parse(durability, &options.durability);
  }
  options.expire_after = ExpireAfterOf(expire_after);
  return options;
}

void DefineResources(py::module_& module) {
  py::class_<Resources, std::shared_ptr<Resources>>(module, "Resources", py::module_local())
      .def(py::init(py::overload_cast<std::size_t, unsigned>(&Resources::Make)),
           py::arg("memory_budget_bytes"), py::arg("background_threads") = 0);
}

}  // namespace firn::python
