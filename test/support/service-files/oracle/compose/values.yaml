x-common: &common
  image: app:${TAG:-latest}
x-number: &number 1.50
services:
  scalars:
    <<: *common
    command:
    entrypoint: ""
    environment:
      DECIMAL: 1.10
      ALIAS: *number
      OCTAL: 022
      NOT_OCTAL: 089
      HEX: 0x10
      GROUPED: 1_000
      LARGE: 12345678901234567890
      EXPONENT: 1e3
      WORD: no
      TRUTH: True
      QUOTED: "1.10"
      EMPTY: ""
      BOTH:
      NOWHERE: ~
      PROJECT: $COMPOSE_PROJECT_NAME
      NESTED: ${NOWHERE:-${TAG}}/${TAG:+set}/$NOWHERE/$$TAG/5$
      BRACES: '${NOWHERE:-{"a": 1}} ${TAG:-{b}}'
  words:
    <<: *common
    entrypoint: a 'b\c' "d \" e" f\ g '' "h\ni" j\tk "l\.m"
    command: first --flag && second
  comment:
    <<: *common
    command: |
      serve a#b
      # remark
      --port 80
  files:
    <<: *common
    env_file: [first.env, { path: none.env, required: false }, second.env, { path: raw.env, format: raw }]
    environment: [OWN=own, REPLACED=a=b, DROPPED, 'QUOTES="kept"']
