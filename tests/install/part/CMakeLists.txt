# A project that links one PART of tenure: from the git repository at URL, or else as installed.
cmake_minimum_required(VERSION 4.4)
project(part LANGUAGES C)

if(URL)
    include(FetchContent)
    FetchContent_Declare(tenure GIT_REPOSITORY ${URL} GIT_TAG main)
    FetchContent_MakeAvailable(tenure)
else()
    find_package(tenure REQUIRED COMPONENTS ${PART} ${PART}_static)
endif()

add_executable(shared main.c)
add_executable(static main.c)
add_executable(whole EXCLUDE_FROM_ALL main.c)
target_link_libraries(shared PRIVATE tenure::${PART})
target_link_libraries(static PRIVATE tenure::${PART}_static)
target_link_libraries(whole PRIVATE tenure::tenure)
