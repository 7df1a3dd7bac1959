# SPDX-License-Identifier: Apache-2.0
# usage: cmake -DSOURCE=FOLDER -DOUTPUT=FILE -P Commit.cmake
#
# Writes the commit of the sources as a C++ literal, unless the file has it already. `git archive`
# and a release put the commit into commit.txt. A repository around the sources says nothing about
# them, so git is asked only in a checkout of their own.
file(READ ${SOURCE}/cmake/commit.txt commit)
if(NOT commit MATCHES "^[0-9a-f]+" AND EXISTS ${SOURCE}/.git)
  # Without optional locks, a build never fails a git command that runs beside it.
  set(git git --no-optional-locks -C ${SOURCE})
  execute_process(COMMAND ${git} rev-parse --verify HEAD OUTPUT_VARIABLE commit ERROR_QUIET)
  execute_process(COMMAND ${git} status --porcelain --untracked-files=no
    OUTPUT_VARIABLE changes ERROR_QUIET)
  if(changes)
    string(APPEND commit " and changes")
  endif()
endif()

set(shown unknown)
if(commit MATCHES "^[0-9a-f]+")
  string(SUBSTRING "${commit}" 0 12 shown)
  if(commit MATCHES "and changes")
    string(APPEND shown -modified)
  endif()
endif()
file(CONFIGURE OUTPUT ${OUTPUT} CONTENT "\"${shown}\"\n")
