# The programs that use tenure.hpp: its test, and the example. Only GCC is sure to come with a C++
# compiler that fits the C compiler's objects.
add_custom_target(cxx_programs)
if(CMAKE_CROSSCOMPILING OR NOT CMAKE_C_COMPILER_ID STREQUAL GNU)
    return()
endif()
enable_language(CXX)
set(CMAKE_CXX_STANDARD 17)
set(CMAKE_CXX_EXTENSIONS OFF)
get_directory_property(options COMPILE_OPTIONS)
# -Wshadow: in C++ a function hides the struct of the same name, as with stat().
list(REMOVE_ITEM options -Wstrict-prototypes -Wmissing-prototypes -Wshadow)
set_directory_properties(PROPERTIES COMPILE_OPTIONS "${options};-O1;-g1")
add_executable(cxx_header header.cpp)
add_executable(cxx_counter ${CMAKE_SOURCE_DIR}/examples/counter.cpp)
target_link_libraries(cxx_header PRIVATE tenure_sim_static PkgConfig::CMOCKA)
target_link_libraries(cxx_counter PRIVATE tenure_static)
add_dependencies(cxx_programs cxx_header cxx_counter)
