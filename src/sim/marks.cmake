# Coverage marks (src/common/node_base/mark.h). The sources that have marks are compiled a second
# time, for tenure-sim and for the tests in tests/sim. The linker prefers these objects to the
# archive.
# The sources are found when CMake runs, so run it again after a file has got its first mark.
file(GLOB_RECURSE tn_candidates ${PROJECT_SOURCE_DIR}/src/*.c)
set(tn_marked_sources)
foreach(source IN LISTS tn_candidates)
    file(STRINGS ${source} tn_has_marks REGEX "^#include \"common/node_base/mark.h\"" LIMIT_COUNT 1)
    if(tn_has_marks)
        list(APPEND tn_marked_sources ${source})
    endif()
endforeach()
add_library(tn_marked OBJECT EXCLUDE_FROM_ALL ${tn_marked_sources})
target_compile_definitions(tn_marked PRIVATE TN_MARKS)
target_link_libraries(tn_marked PRIVATE ${tn_world})

if(TARGET tn_played) # tenure-sim has its own copy of all pure sources already
    target_compile_definitions(tn_played PRIVATE TN_MARKS)
else()
    target_sources(program_tenure_sim PRIVATE $<TARGET_OBJECTS:tn_marked>)
endif()
if(TARGET sim_tests)
    target_sources(sim_tests PRIVATE $<TARGET_OBJECTS:tn_marked>)
endif()
