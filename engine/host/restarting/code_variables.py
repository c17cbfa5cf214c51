"""Variables of the environment by which a program loads or starts other code than its own."""

import re

_BY_READER = {
    "the system": r"[A-Z]*PATH|(DY)?LD_.*|GCONV_PATH|GLIBC_TUNABLES|OPENSSL_(CONF.*|ENGINES|MODULES)|HOME|XDG_(CONFIG|DATA)_.*",
    "shells": r"BASH_.*|(BASH|SHELL)OPTS|SHELL|IFS|PS4|PROMPT_COMMAND|ZDOTDIR",
    "Python": r"_?PYTHON(?!(UNBUFFERED|IOENCODING|UTF8|HASHSEED|DONTWRITEBYTECODE)$).*|PYTEST_(ADDOPTS|PLUGINS)|(PIP|UV)_.*",
    "JavaScript": r"NODE_(OPTIONS|PATH|REPL_.*|COMPILE_CACHE)|(NPM_CONFIG|YARN|COREPACK)_.*|BUN_OPTIONS",
    "Java": r"(.*_)?(JAVA|JVM|JDK|JRE|MAVEN|GRADLE)_(.*_)?(OPTIONS|OPTS|ARGS|HOME)|JAVACMD",
    "Ruby, Perl, PHP and Lua": r"RUBY.*|GEM_.*|BUNDLER?_(?!ID$).*|PERL.*|PHPRC|PHP_INI_.*|LUA_.*",
    ".NET, Erlang and Go": r"DOTNET_(STARTUP_HOOKS|ADDITIONAL_DEPS|ROOT.*)|(CORECLR|ERL)_.*|ELIXIR_ERL_.*|GO(FLAGS|ROOT|ENV)",
    "tools that start programs": r"GIT_(?!(SHA|COMMIT|BRANCH|TAG|REF)$).*|(.*_)?(ASKPASS|PAGER|EDITOR)|VISUAL|LESS(OPEN|CLOSE)"
    r"|MAKE(FLAGS|FILES)|TAR_OPTIONS|RSYNC_(RSH|CONNECT_PROG)",
    "tools whose settings name programs": r"KUBECONFIG|DOCKER_CONFIG|AWS_CONFIG_FILE|CURL_HOME|WGETRC|PSQLRC"
    r"|LOCUST_LOCUSTFILE|K6_BROWSER_(EXECUTABLE_PATH|ARGS)",
}
_ANY = re.compile("|".join(_BY_READER.values()))


def runs_code(name: str) -> bool:
    """Returns whether this environment variable can make a program run other code. Only npm reads its variables in any
    case.
    """
    return bool(_ANY.fullmatch(name.upper() if name.lower().startswith("npm_config_") else name))
