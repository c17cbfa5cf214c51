from engine.garbage import collect_seldom

collect_seldom()
