// SPDX-License-Identifier: Apache-2.0
//
// Implements the mirror's status of firn/c.h.
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "bindings/c/handles.h"
#include "firn/statistics.h"

firn_value* firn_get_mirror_status(const firn_database* database) {
  const std::optional<firn::MirrorStatus> status = database->database.GetMirrorStatus();
  if (!status) {
    return nullptr;
  }
  std::string text = "state: " + std::string(Name(status->state)) + "\n";
  for (const auto& [name, value] : std::initializer_list<std::pair<const char*, uint64_t>>{
           {"sequence", status->sequence},
           {"lag_us", std::chrono::ceil<std::chrono::microseconds>(status->lag).count()},
           {"memory_bytes", status->memory_bytes},
           {"local_reads", status->local_reads},
           {"remote_reads", status->remote_reads},
           {"copies", status->copies}}) {
    text.append(name).append(": ").append(std::to_string(value)).append("\n");
  }
  return firn::c::ValueOf(status->error ? text + "error: " + status->error->Describe() + "\n"
                                        : text);
}
