// SPDX-License-Identifier: Apache-2.0
#include "options.h"

#include <chrono>
#include <cmath>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>

#include "db/option_table.h"
#include "failure.h"
#include "gil.h"

namespace firn::python {
namespace {

template <typename T>
void Parse(const py::handle& value, T& field) {
  field = value.cast<T>();
}

template <typename Count, typename Unit>
void Parse(const py::handle& value, std::chrono::duration<Count, Unit>& field) {
  const double seconds = py::hasattr(value, "total_seconds")
                             ? Call(value.attr("total_seconds")).cast<double>()
                             : value.cast<double>();
  const double count = std::ceil(seconds * Unit::den / Unit::num);
  if (!(std::abs(count) < 9e18)) {
    throw py::value_error("the duration in seconds is out of range");
  }
  field = std::chrono::duration<Count, Unit>(static_cast<Count>(count));
}

template <typename T>
  requires std::is_enum_v<T>
void Parse(const py::handle& value, T& field) {
  const auto name = value.cast<std::string>();
  const std::span<const std::string_view> names = EnumeratorNames(field);
  std::string known;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (name == names[i]) {
      field = static_cast<T>(i);
      return;
    }
    known.append(known.empty() ? "" : ", ").append(names[i]);
  }
  throw Failure({ErrorCode::kInvalidArgument, "'" + name + "' is not one of " + known});
}

template <typename T>
void Parse(const py::handle& value, std::optional<T>& field) {
  field.reset();
  if (!value.is_none()) {
    Parse(value, field.emplace());
  }
}

// Parses the arguments that the struct has, and removes them.
template <typename Struct>
Struct TakeOptions(const py::kwargs& arguments) {
  Struct options;
  const py::kwargs given = CopyOf(arguments);
  for (const auto& argument : given) {
    const auto name = py::cast<std::string>(argument.first);
    const py::handle value = argument.second;
    const std::optional<OptionField> field = FindOption(options, name);
    if (!field) {
      continue;
    }
    PyDict_DelItem(arguments.ptr(), argument.first.ptr());
    try {
      std::visit([value](auto* each) { Parse(value, *each); }, *field);
    } catch (const py::cast_error&) {
      throw py::type_error("option " + name + " cannot be " +
                           py::cast<std::string>(py::repr(value)));
    }
  }
  return options;
}

template <typename Struct>
Struct ParseOptions(const py::kwargs& arguments) {
  const py::kwargs rest = CopyOf(arguments);
  Struct options = TakeOptions<Struct>(rest);
  if (!rest.empty()) {
    throw py::type_error("unknown option '" + py::cast<std::string>(rest.begin()->first) + "'");
  }
  return options;
}

}  // namespace

std::chrono::milliseconds DurationOf(const py::handle& seconds) {
  std::chrono::milliseconds duration{0};
  try {
    Parse(seconds, duration);
  } catch (const py::cast_error&) {
    throw py::type_error("a duration is a number of seconds or a timedelta, not " +
                         py::cast<std::string>(py::repr(seconds)));
  }
  return duration;
}

ArchiveOptions TakeArchiveOptions(const py::kwargs& arguments) {
  return TakeOptions<ArchiveOptions>(arguments);
}

ArchiveReaderOptions TakeArchiveReaderOptions(const py::kwargs& arguments) {
  return TakeOptions<ArchiveReaderOptions>(arguments);
}

ReaderOptions TakeReaderOptions(const py::kwargs& arguments) {
  return TakeOptions<ReaderOptions>(arguments);
}

Options OptionsOf(const py::kwargs& arguments) {
  if (arguments.contains("change_retention") && arguments.contains("keep_changes_for")) {
    throw py::type_error("keep_changes_for is an alias of change_retention: pass only one");
  }
  return ParseOptions<Options>(arguments);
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
  Parse(durability, options.durability);
  Parse(expire_after, options.expire_after);
  return options;
}

}  // namespace firn::python
