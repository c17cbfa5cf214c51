"""Whether the findings about a Spring Boot service are true, and close with their advice: `python -m bench.spring [PART …]`.

The service in orders/ has HikariCP, PostgreSQL, a Kafka producer and a listener. `chaosboard init` writes its file.

  discovery      starts it from a fat jar, an extracted jar and a class path
  stock          assesses it, sets each property that the findings advise, and assesses it against that baseline
  commits-first  does the same with a listener that commits before it works
  checks         repeats the findings without chaosboard, with curl, signals, psql and jstack

It needs root, Maven, a JDK, PostgreSQL and the Kafka of the lab. The options after -- are those of `assess` in the part `stock`.
"""
